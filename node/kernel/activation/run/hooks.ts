// `onActivate` and `onDeactivate`, which run at the beginning and the end of an object. A hook runs like a method, on a
// draft and without other calls beside it. But it has no caller, so nobody gets a result.
//
// - [hook-send-waits-behind-own] A send of `onDeactivate` joins the actor's own outbox if earlier sends to its target wait there.
//   Those wake the actor again anyway. Any other goes through an outbox of the app, or no such actor would ever stay asleep.
//   The actor's later sends wait for it there (../../task-queue/posted-sends.ts).

import { encode } from '../../../../checkpoint/records/codec.ts'
import { kept } from '../../../../checkpoint/records/kept.ts'
import type { Bytes } from '../../../../checkpoint/records/rope.ts'
import type { TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import { LAWS_VERSION } from '../../../../mesh/versions.ts'
import type { DeactivateReason } from '../../../api/actor.ts'
import { within } from '../../../ports/timing.ts'
import { ActorHookTimeout } from '../../call/call-errors.ts'
import { Cancellation, unlessAborted } from '../../call/cancellation.ts'
import { type CallScopeInit, ownScope, type RunOutput } from '../../call/scope.ts'
import { type AppSend, NO_ARGUMENTS, outboxFor } from '../../call/target.ts'
import { ACTIVATE_MS, type MethodOutcome, versionOf } from '../../execute/executor.ts'
import { plainError } from '../../messages/remote-error.ts'
import type { TaskQueueDraft } from '../../task-queue/task-queue-draft.ts'
import type { TaskQueueRunner } from '../../task-queue/task-queue-runner.ts'
import { type OutputGate, release } from '../answers/output-gate.ts'
import type { LiveActorInit } from '../calls/live-actor-init.ts'
import type { CompanionParts } from './actor-module.ts'
import { checkChange } from './guarded-changes.ts'

/** The time limit of `onDeactivate`. A slower hook would keep its peer from leaving, and the actor from its next owner. */
const DEACTIVATE_MS = 5000

export type Hook =
  | { readonly name: 'onActivate'; readonly argument: boolean }
  | { readonly name: 'onDeactivate'; readonly argument: DeactivateReason }

/** Ties a hook to the activation that runs it. */
export interface HookControl {
  /** False once the hook's object is discarded. */
  readonly goesOn: () => boolean
  /** Aborted if nobody waits for the hook any more. */
  readonly signal?: AbortSignal
  /** Called before the hook's first call to another actor. Throws if that call must not be made. */
  readonly leaves?: () => void
}

export interface HookParts extends LiveActorInit {
  readonly taskQueue: TaskQueueRunner
  readonly gate: OutputGate
  /** Records a change that belongs to no call. */
  readonly recordOwn: CompanionParts['commit']
}

/** A change by a hook, which the log does not have yet. */
interface HookChange {
  /** Encoded. Undefined if the state did not change. */
  readonly patches: Bytes | undefined
  readonly taskQueue: readonly TaskQueueChange[]
  readonly outputs: readonly RunOutput[]
  /** The sends of `onDeactivate` for the outboxes of the app. */
  readonly sends: readonly AppSend[]
  /** When the hook's time is over, on the monotonic clock. */
  readonly deadline: number
}

/** Runs the hook if the class has it, shows its change to the guards, and records the change. */
export async function runHook(parts: HookParts, hook: Hook, control: HookControl): Promise<void> {
  const { info, log, services } = parts
  if (!info.hooks.has(hook.name)) return
  const change = await invokeHook(parts, hook, control)
  if (!control.goesOn()) return
  const isWanted = (): boolean => control.goesOn() && services.clock.now() < change.deadline
  const work = { method: '' }
  const claiming = checkChange(parts, { ...change, by: 'hook', work, isWanted, isPatient: true })
  const endClaim = claiming && (await claiming)
  try {
    if (control.goesOn()) recordHook(parts, hook, change)
  } finally {
    endClaim?.(log)
  }
  if (change.sends.length > 0 && control.goesOn()) await postSends(parts, change)
}

/** Stores sends of `onDeactivate` like those of the app. One call for each target keeps their order, whatever frame is lost. */
async function postSends(parts: HookParts, { sends, deadline }: HookChange): Promise<void> {
  const { entry, log, gate, services } = parts
  const { clock, taskQueue } = services
  await gate.confirmed(log.sequence) // [output-gate]
  const post = async (method: string, key: ActorKey, argument: unknown): Promise<void> => {
    const target = outboxFor(taskQueue.target(key, NO_ARGUMENTS))
    const timeoutMs = deadline - clock.now()
    const call = {
      target,
      method,
      args: encode([argument]),
      chain: [],
      timeoutMs,
      retries: -1,
      signal: undefined,
    }
    const { error } = await taskQueue.deliver(call, () => false)
    if (error !== undefined) throw error
  }
  const signed = sends.map((send) => ({ ...send, postedBy: entry.key }))
  await Promise.all(
    taskQueue.workVersion() < LAWS_VERSION
      ? sends.map((send) => post('post', send.target, send))
      : [...Map.groupBy(signed, ({ target }) => target)].map(([key, own]) => post('postAll', key, own)),
  )
}

function recordHook(parts: HookParts, hook: Hook, { patches, taskQueue, outputs, sends }: HookChange): void {
  const { executor, gate, log, recordOwn, services } = parts
  const { health } = log.taskQueue
  executor.check() // [uncommitted-work-is-void]: the work of a lost worker must not be committed
  const isFirst = hook.name === 'onActivate' && !hook.argument // [new-until-activated]
  const setUp: TaskQueueChange[] = isFirst ? [['health', { ...health, isSetUp: true }]] : []
  const postsFirst = sends.length > 0 && !health.hasPosted && services.taskQueue.workVersion() >= LAWS_VERSION
  const posted: TaskQueueChange[] = postsFirst ? [['health', { ...health, hasPosted: true }]] : [] // [own-send-awaits-posted]
  if (patches !== undefined || taskQueue.length > 0 || postsFirst)
    recordOwn(patches, [...setUp, ...posted, ...taskQueue], `#hook ${hook.name}`)
  gate.begin()
  release(outputs, () => log.whenDurable(log.sequence))
}

/** Runs the hook, and records nothing. Throws if the hook throws, is interrupted, or takes too long. */
async function invokeHook(
  { info, entry, executor, log, taskQueue, gate, pending, services }: HookParts,
  { name, argument }: Hook,
  { goesOn, leaves, signal }: HookControl,
): Promise<HookChange> {
  const limitMs = name === 'onActivate' ? ACTIVATE_MS : DEACTIVATE_MS
  const deadline = services.clock.now() + limitMs
  // The task queue has stopped before `onDeactivate`, so that hook can only send.
  const draft = name === 'onActivate' ? taskQueue.draftOfStart() : undefined
  const waits = services.waits(entry.key)
  pending.hook = waits
  const cancellation = new Cancellation()
  const outputs: RunOutput[] = []
  const sends: AppSend[] = []
  let behindOwn: TaskQueueDraft | undefined
  let awaited: ReadonlySet<ActorKey> | undefined
  const outbox: CallScopeInit['outbox'] = {
    send(target, method, args, version) {
      awaited ??= new Set(Array.from(log.taskQueue.sends(), (send) => send.target))
      if (awaited.has(target.key)) {
        behindOwn ??= taskQueue.draft(undefined)
        behindOwn.send(target, method, args, version) // [hook-send-waits-behind-own]
      } else sends.push({ target: target.key, init: target.init, method, args: kept(args), version })
    },
  }
  let isLate = false
  const done = async (): Promise<MethodOutcome> =>
    executor.run({
      kind: 'hook',
      method: name,
      args: encode([argument]),
      base: versionOf(log),
      scope: {
        ...ownScope(entry.key),
        deadline,
        cancellation,
        gate: async () => {
          leaves?.()
          await gate.confirmed(log.sequence)
        },
        // A hook that has timed out keeps running, but can make no more calls.
        goesOn: () => !isLate && goesOn(),
        taskQueue: draft,
        outbox: draft ? undefined : outbox,
        emit: (output) => outputs.push(output),
        waits,
      },
    })
  const late = new ActorHookTimeout(info.name, name, limitMs)
  const abandon = (): Error => {
    cancellation.cancel()
    return new Error(`${name} was interrupted`)
  }
  const outcome = await within(services.clock, unlessAborted(signal, done(), abandon), limitMs, late)
  if (outcome instanceof ActorHookTimeout) {
    isLate = true
    cancellation.cancel() // Nobody waits for the hook any more.
    throw late
  }
  if ('error' in outcome) throw plainError(outcome.error)
  return {
    patches: outcome.patches,
    taskQueue: (draft ?? behindOwn)?.changes ?? [],
    outputs,
    sends,
    deadline,
  }
}
