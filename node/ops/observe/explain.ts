// Says in plain sentences what is known about one actor, and what to do.

import type { PeerId } from '../../../mesh/ids.ts'
import { majority } from '../../../mesh/quorum.ts'
import type { Report } from '../../../mesh/registry/types.ts'
import { commandLine } from '../../api/command-line.ts'
import type { DeadLetter } from '../../api/dead-letters.ts'
import type { ActorExplained, CallsNow, TransferNow } from '../../api/inspection.ts'
import type { MethodMetrics } from '../../api/metrics.ts'
import type { ActorStatus } from '../../api/status.ts'
import { START_MOST_MS } from '../../kernel/activation/life/activator.ts'
import { STALLED_TRANSFER_MS } from '../../kernel/storage/write/journal-writer.ts'
import { roughly } from './lasting-warnings.ts'
import type { PlacedActor } from './placed-actor.ts'
import type { MissingBytes } from './transfer-view.ts'

/** One actor, as its host and this peer's registry show it. */
export interface SeenActor {
  readonly entry: PlacedActor
  readonly status: ActorStatus
  /** Undefined if it has no host, or the host does not answer. */
  readonly calls: CallsNow | undefined
  readonly transfer?: TransferNow | undefined
  readonly missing?: readonly MissingBytes[]
  /** Its host knows that it has none. */
  readonly hasNoWorkflows?: boolean
  /** Why it is not ready at its host; empty if nothing is wrong. */
  readonly problem: string
  /** Why its host said nothing; empty if it did, or if there is none. */
  readonly silence: string
  /** Its first call is running, waits, or cannot run. */
  readonly isUncreated?: true
  /** Its host is lost. */
  readonly isLost: boolean
  /** What the recovery of its host waits for; empty if that is not known. */
  readonly recovery: string
}

export interface ActorEvidence {
  /** The actor, then one for which it waits, and so on. The last one is a second time in the list if they wait for each other. */
  readonly chain: readonly SeenActor[]
  /** Names of the live peers that could run it, and the number of those that keep replicas. */
  readonly able: readonly string[]
  readonly canKeep: number
  readonly isLive: (peer: string) => boolean
  readonly nameOf: (peer: string) => string
  readonly reports: readonly Report[]
  /** What its host has counted for the methods of its type. */
  readonly methods: readonly MethodMetrics[]
  /** Dead letters to and from the actor. */
  readonly deadLetters: readonly DeadLetter[]
  readonly isPaused: boolean
  /** See `NodeStatus.development`. One copy then needs no advice. */
  readonly isDevelopment: boolean
  /** Wall-clock milliseconds. */
  readonly now: number
}

type ExplainedLock = NonNullable<CallsNow['running'][number]['lock']>

/** Shorter runs and waits are usual. */
const LONG_MS = 1000
const MOST_NAMED = 5
/** A replica that lacks less is only a few blocks behind. */
const NOTABLE_BYTES = 1_000_000
/** Continues "the mesh". */
export const PAUSED =
  'is paused since its restore, so its alarms, jobs, workflows, stored sends and half-done calls wait'
const RETRY_OR_DROP =
  'Correct the cause of a dead letter. Then "mesh dead-letters retry <id>" runs it again; "mesh dead-letters drop <id>" deletes it.'

interface Answering {
  readonly answers: boolean
  readonly sentence: string
  readonly advice?: string
  /** The advice takes the running method itself for the cause. */
  readonly mayHang?: boolean
}

export function explain(known: ActorEvidence): ActorExplained {
  const [self, ...others] = known.chain
  const { status, calls, transfer } = self!
  const first = answering(self!, known)
  const behind = first.answers ? [] : others.map((each) => answering(each, known))
  const isCircle = others.some(({ entry }) => entry.key === self!.entry.key)
  const circle = isCircle
    ? ['They wait for each other. The mesh refuses one of these calls, so that the others can continue.']
    : []
  // A method that waits for an actor which does not answer would only wait again after a restart.
  const root = [first, ...behind].findLast(
    ({ advice, mayHang }, n) =>
      advice !== undefined && !(mayHang && (isCircle || behind[n]?.answers === false)),
  )
  return {
    type: status.type,
    name: status.name,
    answers: first.answers,
    sentences: [
      first.sentence,
      ...behind.map(({ sentence }) => sentence),
      ...circle,
      ...(known.isPaused ? [`The mesh ${PAUSED}.`] : []),
      ...deadLetters(known),
      ...failures(self!, known),
      ...place(self!, known),
      ...copies(self!, known),
      ...history(self!, known),
    ],
    advice: [
      ...(root?.advice ? [root.advice] : []),
      ...(known.deadLetters.length > 0 ? [RETRY_OR_DROP] : []),
      ...(known.isPaused ? ['If the mesh is meant to work by itself, run "mesh resume".'] : []),
      ...(known.isDevelopment ? [] : moreReplicas(self!, known)),
    ],
    status,
    ...(calls && { calls }),
    ...(transfer && { transfer }),
  }
}

const no = (sentence: string, advice?: string): Answering => ({
  answers: false,
  sentence,
  ...(advice && { advice }),
})

/** Whether it answers now, and if not, why. */
function answering(seen: SeenActor, { isLive }: ActorEvidence): Answering {
  const { entry, status, calls, problem, silence } = seen
  const { key, notice } = entry
  const { cause = '' } = status
  switch (status.status) {
    case 'stopped':
      return no(
        `${key} was stopped, and answers no calls.`,
        `"${commandLine('mesh actors create', [key])}" makes a new actor of this name.`,
      )
    case 'moving':
      return no(`${key} is moving to another peer, and answers again when it is there.`)
    case 'waiting': {
      if (notice?.status === 'halted')
        return no(
          `${key} answers no calls: ${ended(cause)}`,
          `Correct the cause first. Then run "${commandLine('mesh actors restart', [key])}".`,
        )
      if (entry.owner === null)
        return no(
          `${key} answers no calls, because it has no owner: ${ended(cause || 'it gets one in a moment')}`,
          cause
            ? 'Start a peer that has what is missing. The actor then gets an owner automatically.'
            : undefined,
        )
      if (notice?.status === 'unfit')
        return no(
          `${key} has a state that cannot be converted: ${ended(cause)}`,
          `"${commandLine('mesh actors migrate', [status.type])}" lists all such actors. They do not block other actors.`,
        )
      if (notice === undefined) return no(`${key} answers no calls: ${ended(cause)}`)
      return no(
        `${key} answers no calls, because it does not start: ${ended(cause)} It is tried again within ${roughly(START_MOST_MS)}.`,
        'Fix the class or what it depends on, and deploy the fix. The state is kept.',
      )
    }
    case 'running':
  }
  if (seen.isLost) return lost(seen)
  const away = status.replicas.filter(({ peerId }) => !isLive(peerId)).map(({ name }) => name)
  if (status.replicas.length - away.length < majority(status.replicas.length))
    return no(
      `${key} answers no calls, because a majority of its ${status.replicas.length} replicas must be here: ${some(away)} ${are(away)} lost.`,
      `Start ${some(away)} again. The waiting calls are then answered.`,
    )
  if (entry.poisonChecks.some(({ lost }) => lost > 1))
    return { answers: true, sentence: `${key} answers calls, except for one: ${ended(cause)}` }
  if (notice?.status === 'held' && !problem && !silence)
    return { answers: true, sentence: `${key} answers calls, but has work that waits: ${ended(cause)}` }
  if (cause || problem) return no(`${key} answers no calls: ${ended(cause || problem)}`)
  if (silence)
    return no(
      `${key} answers no calls, because its host ${(status.process ?? status.peer)?.name} ${ended(silence)}`,
      `Check whether the process on ${status.peer?.name} is stopped or its machine is overloaded. If it stays unresponsive, the mesh gives its actors to other peers.`,
    )
  return seen.transfer ? transferring(key, calls, seen.transfer) : busy(key, calls)
}

/** A transfer that moves needs no advice, and a restart would only begin it again. */
function transferring(key: string, calls: CallsNow | undefined, transfer: TransferNow): Answering {
  const { bytes, doneBytes, forMs, stalledMs, waitsFor } = transfer
  const usual = busy(key, calls)
  if (forMs < LONG_MS) return usual
  const { saving = 0, running = [] } = calls ?? {}
  const isWaiting = saving > 0 && running.length === 0
  const what = isWaiting
    ? `${key} is storing a large change, for which ${count(saving, 'call waits', 'calls wait')}.`
    : `${usual.sentence} A large record of it is being stored.`
  const rate = `${megabytes((1000 * doneBytes) / forMs)}/s`
  const done = `${megabytes(doneBytes)} of ${megabytes(bytes)} are done after ${roughly(forMs)}, at ${rate}.`
  const replicas = `the ${waitsFor.length === 1 ? 'replica' : 'replicas'} on ${some(waitsFor)}`
  const sentence = `${what} ${done} The transfer waits for ${replicas}.`
  if (stalledMs >= STALLED_TRANSFER_MS)
    return no(
      `${sentence} It has not moved for ${roughly(stalledMs)}.`,
      `Look for a broken link, a full disk or an overloaded machine at ${some(waitsFor)}.`,
    )
  // A method that has made no checkpoint does not wait for the transfer, so it may hang.
  const mayHang = running.some(({ isComputing, checkpoints }) => !isComputing && !checkpoints)
  return mayHang ? { ...usual, sentence } : { answers: usual.answers && !isWaiting, sentence }
}

function lost({ entry: { key }, status, recovery }: SeenActor): Answering {
  const name = (status.process ?? status.peer)?.name
  const why = status.cause ?? `its host ${name} is lost and being recovered`
  return no(
    recovery === ''
      ? `${key} answers no calls: ${ended(why)}`
      : `${key} answers no calls, because its host ${name} is lost, and its recovery waits: ${ended(recovery)}`,
    `Start ${name} again if this lasts. The actor resumes with its state. If the disk is gone for good, "mesh status" says what can be saved.`,
  )
}

function busy(key: string, calls: CallsNow | undefined): Answering {
  const { waiting = 0, waitingMs = 0, saving = 0, running = [] } = calls ?? {}
  const [longest] = running
  const crowd =
    waiting === 0
      ? ''
      : ` ${count(waiting, 'call waits', 'calls wait')}, the first for ${roughly(waitingMs)}.`
  const held = running.find(({ lock, forMs }) => lock && forMs >= LONG_MS)
  if (held?.lock !== undefined) {
    const inside = running.find(({ lock }) => lock === undefined)
    const wait = inside?.waitsFor.length ? `, and waits for an answer from ${some(inside.waitsFor)}` : ''
    const run = inside ? ` ${inside.method} is running${wait}.` : ''
    return no(
      `${lockedBy(key, held.lock, held.forMs, held.by)}.${run}${crowd}`,
      held.lock.primary === undefined
        ? 'The lock ends by itself within seconds. Do slow work before a transaction, or after it by a send.'
        : undefined,
    )
  }
  if (longest !== undefined && longest.forMs >= LONG_MS) {
    const { method, forMs, by, waitsFor, isComputing, checkpoints } = longest
    const saved = checkpoints
      ? ` It has begun again from a checkpoint ${count(checkpoints.count, 'time', 'times')}, last ${roughly(checkpoints.agoMs)} ago.`
      : ''
    const wait = waitsFor.length === 0 ? '' : ` It waits for an answer from ${some(waitsFor)}.`
    const found = no(
      `${key} is busy: ${method} has been running for ${roughly(forMs)}, called by ${by === key ? 'itself' : by}.${saved}${wait}${crowd}`,
      isComputing
        ? `${method} is a computation, so other writes wait for it. To stop it, cancel its call. "${commandLine('mesh actors restart', [key])}" also stops it, at its next checkpoint. With --force, it would run again.${checkpoints ? ' If it never ends, check that its loop keeps its position in this.state.' : ''}`
        : `If ${method} hangs, "${commandLine('mesh actors restart --force', [key])}" interrupts it. It then runs again from the actor's last change, and may repeat its effects outside the mesh.`,
    )
    return { ...found, mayHang: !isComputing }
  }
  if (waiting > 0 && waitingMs >= LONG_MS)
    return calls?.isStarting === true
      ? no(
          `${key} is being loaded: its constructor or onActivate has not returned, or its state is still being read.${crowd}`,
        )
      : no(
          `${key} is busy with many short calls.${crowd}`,
          'Call it less often, or divide its work among more actors.',
        )
  return saving > 0 && longest === undefined
    ? { answers: true, sentence: `${key} answers calls as soon as enough replicas have its last changes.` }
    : { answers: true, sentence: `${key} answers calls.` }
}

/** `peer`: where a transaction of the app runs, if that is known. */
export function lockedBy(
  key: string,
  { root, primary }: ExplainedLock,
  forMs: number,
  peer?: string,
): string {
  const holder = root ? `the transaction ${root}` : `a transaction of the app${peer ? ` on ${peer}` : ''}`
  const vote = primary ? `. It has voted, and waits for the decision of ${primary}` : ''
  return `${key} has been locked for ${roughly(forMs)} by ${holder}${vote}`
}

function deadLetters({ deadLetters: all, now }: ActorEvidence): readonly string[] {
  const older = all.length - MOST_NAMED
  const newest = all
    .slice(-MOST_NAMED)
    .map(
      ({ id, kind, type, name, method, attempts, at, cause }) =>
        `Dead letter ${id}: the ${kind} ${type}/${name}.${method} failed for good after ${count(attempts, 'attempt')}, ${roughly(Math.max(0, now - at))} ago: ${ended(cause)}`,
    )
  return older > 0 ? [...newest, `It has ${count(older, 'older dead letter')}.`] : newest
}

/** Errors are counted by type, so they may be those of other actors there. */
function failures({ status }: SeenActor, { methods }: ActorEvidence): readonly string[] {
  const failing = methods
    .filter((method) => errorsOf(method) > 0)
    .sort((a, b) => errorsOf(b) - errorsOf(a))
    .map((method) => {
      const [most] = Object.entries(method.errors).sort(([, a], [, b]) => b - a)
      return `${method.method} ${count(errorsOf(method), 'time')} (mostly ${most?.[0]})`
    })
  const host = (status.process ?? status.peer)?.name
  return failing.length === 0 ? [] : [`Methods of ${status.type} that failed on ${host}: ${some(failing)}.`]
}

/** Where it lives, and why there. */
function place({ entry, status }: SeenActor, { able }: ActorEvidence): readonly string[] {
  const { labels, placement = {} } = entry.options
  if (status.peer === null) return []
  const at = `${entry.key} lives on ${(status.process ?? status.peer).name}`
  if (placement.owner === 'head') return [`${at}, because its type lives on the head.`]
  const needs = [
    ...Object.entries(labels).map(([name, value]) => `${name}=${value}`),
    ...Object.entries(placement.resources ?? {}).map(([name, amount]) => `${amount} ${name}`),
  ]
  const demand = needs.length === 0 ? '' : ` It needs a peer with ${some(needs)}.`
  const others = able.filter((name) => name !== status.peer?.name)
  const choice = others.length === 0 ? 'No other peer here can run it' : `${some(others)} could run it, too`
  return [`${at}.${demand} ${choice}.`]
}

/** The actor's replicas, and whether any are missing. */
function copies(
  { entry, status, isUncreated, missing = [] }: SeenActor,
  { isLive, canKeep, isDevelopment }: ActorEvidence,
): readonly string[] {
  if (isUncreated) return ['It does not exist until a first call has succeeded.']
  const { replicas, replicasWanted, status: now } = status
  const hasState = entry.owner !== null || entry.segments.length > 0
  if (now === 'stopped' || !hasState || isDevelopment) return []
  const here = replicas.filter(({ peerId }) => isLive(peerId)).map(({ name }) => name)
  const lagging = replicas.flatMap(({ peerId, name }) => {
    const bytes = missing.find(({ peer }) => peer === peerId)?.bytes ?? 0
    return isLive(peerId) && bytes >= NOTABLE_BYTES ? `${name} still lacks ${megabytes(bytes)}` : []
  })
  const catchUp = lagging.length === 0 ? [] : [`Of the journal that has its changes, ${some(lagging)}.`]
  const away = replicas.filter(({ peerId }) => !isLive(peerId)).map(({ name }) => name)
  const lost =
    away.length === 0
      ? ''
      : ` ${some(away)} ${away.length === 1 ? 'has one, but is' : 'have one, but are'} lost.`
  if (here.length >= replicasWanted)
    return [
      `${lagging.length === 0 ? 'It has complete replicas' : 'It has replicas'} on ${some(here)}.`,
      ...catchUp,
    ]
  const have =
    here.length === 0 ? 'None of its replicas is available' : `It has complete replicas only on ${some(here)}`
  const why =
    canKeep < replicasWanted
      ? `there should be ${replicasWanted}, but only ${count(canKeep, 'peer')} of this mesh can keep replicas`
      : `there should be ${replicasWanted}, and the others are being created`
  return [`${have}: ${why}.${lost}`, ...catchUp]
}

/** Advises more peers, unless a replica is lost: that one has to return first. */
const moreReplicas = ({ status }: SeenActor, { canKeep, isLive }: ActorEvidence): readonly string[] =>
  canKeep < status.replicasWanted &&
  status.replicas.every(({ peerId }) => isLive(peerId)) &&
  status.status !== 'stopped'
    ? [
        `Start ${count(status.replicasWanted - canKeep, 'more peer')}, so that the mesh survives the loss of one.`,
      ]
    : []

/** What happened to it. */
function history({ entry, status }: SeenActor, { reports, nameOf, now }: ActorEvidence): readonly string[] {
  const blamed = entry.poisonChecks.filter(({ lost }) => lost === 1)
  const tried = blamed.map(
    ({ method }) =>
      `Its host was lost while ${method || 'it started'}${method ? ' ran' : ''}, so that may wait for a few seconds before it runs again.`,
  )
  const lineIn = ({ shards }: Report) => shards.find(({ shard }) => shard === entry.shard)
  const last = reports.findLast(lineIn)
  const outcome = last && lineIn(last)
  const when = last && `${roughly(Math.max(0, now - last.at))} ago`
  const loss =
    last && outcome
      ? ` ${when}, ${nameOf(last.boot.split('/')[0] as PeerId)} was lost (${last.cause}): ${outcome.outcome}, ${ended(outcome.detail)}`
      : ''
  const crashes =
    status.restarts === 0 ? '' : `Its shard has been through ${count(status.restarts, 'crash', 'crashes')}.`
  return [`${crashes}${loss}`.trim(), ...tried].filter(Boolean)
}

export const count = (n: number, one: string, many = `${one}s`): string => `${n} ${n === 1 ? one : many}`
const megabytes = (bytes: number): string => `${Number((bytes / 1e6).toPrecision(bytes < 1e6 ? 2 : 3))} MB`
const are = (names: readonly string[]): string => (names.length === 1 ? 'is' : 'are')
const ended = (text: string): string => (/[.!?]$/.test(text) ? text : `${text}.`)

function some(names: readonly string[]): string {
  const more = names.length - MOST_NAMED
  const all = [...names.slice(0, MOST_NAMED), ...(more > 0 ? [`${more} more`] : [])]
  return all.length < 2 ? all.join('') : `${all.slice(0, -1).join(', ')} and ${all.at(-1)}`
}

const errorsOf = ({ errors }: MethodMetrics): number =>
  Object.values(errors).reduce((sum, count) => sum + count, 0)
