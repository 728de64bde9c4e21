// Creates, restarts and deletes actors for an app. Each is a system call, which the actor's owner records in its log
// (activation/admin-calls.ts).

import { isHashed, typeOfActor } from '../../../mesh/ids.ts'
import { hostsOf } from '../../../mesh/registry/shards.ts'
import { BadInputError, MeshUnavailableError } from '../../api/errors.ts'
import { outside } from '../../api/running-call.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import { checkHost } from '../../driver/rights.ts'
import type { AdminCallOptions } from '../activation/system-calls.ts'
import { noSuchActor } from '../call/call-errors.ts'
import { currentScope } from '../call/scope.ts'
import type { Target } from '../call/target.ts'
import type { KernelParts } from '../host/kernel-parts.ts'
import { cannotTakePart } from '../transaction/limits.ts'
import { CREATE, DELETE, type RESTART } from '../type/reserved.ts'
import type { DeadLetters } from './dead-letters.ts'

/** A short wait for the registry, so that `status()` shows the admin call's effect. The call itself needs no head. */
const CATCH_UP_MS = 1000

export async function adminCall(
  { mesh, client, logger }: KernelParts,
  deadLetters: DeadLetters,
  target: Target,
  method: typeof CREATE | typeof RESTART | typeof DELETE,
  {
    timeoutMs,
    force = false,
    keepName = false,
  }: Partial<AdminCallOptions> & { readonly timeoutMs?: number | undefined },
): Promise<void> {
  const { key } = target
  checkHost(mesh, method === CREATE ? 'creating an actor without a call' : 'ending or restarting an actor')
  if (currentScope()?.transaction) {
    if (force && method === DELETE) throw cannotTakePart(`Deleting ${key} with force`, 'Leave force out')
    return void (await client.call(target, method, [{ force, keepName }], {}, 'system'))
  }
  if (method !== CREATE && !mesh.registry?.shards.of(key)?.owner) {
    await mesh.catchUp(timeoutMs)
    const shard = mesh.registry!.shards.of(key)
    if (shard === undefined) throw noSuchActor(key)
    // The shard may never get an owner, as when the only peer with its resources is gone. It has no other actor, so drop it whole.
    if (shard.owner === null && method === DELETE && !keepName && !isHashed(shard.key)) {
      if (shard.segments.length > 0 && !force)
        throw new MeshUnavailableError(
          `${key} has no host that could deliver its last sends and write its tombstone. Start one, or give up those sends and the answers for repeats: "mesh actors delete --force ${key}" or { force: true }`,
          { executed: 'no' },
        )
      await deadLetters.erase(key) // First, because nothing would repeat it after a crash.
      const dropped = await mesh.command(
        { kind: 'occupy', shard: key, epoch: shard.epoch, by: 'nothing' },
        timeoutMs,
      )
      if (dropped.ok) return
    }
    if (hostsOf(mesh.registry!, target.type).length === 0)
      throw new BadInputError(
        `no host has the class of ${key}. Start one that has it, or delete all actors of the type with "mesh actors delete --all ${target.type}" or node.deleteType`,
      )
  }
  const call = (): Promise<unknown> =>
    client.call(
      target,
      method,
      [{ force: Boolean(force), keepName: Boolean(keepName) }],
      { maxRetries: -1, ...(timeoutMs && { timeoutMs }) },
      'system',
    )
  // The actor is in this call chain, so awaiting the admin call would deadlock.
  if (method !== CREATE && currentScope()?.chain.includes(key))
    return void outside(call).catch((err: unknown) =>
      logger.warn({ actor: key, err }, 'an actor could not end itself'),
    )
  await call()
  if (method !== CREATE || mesh.registry!.shards.of(key)?.notices)
    await mesh.catchUp(CATCH_UP_MS).catch(() => {})
}

/** Without a class, the type's shards have no owner that could write tombstones. So they are dropped as a whole. */
export async function deleteType(mesh: MeshHandle, deadLetters: DeadLetters, type: string): Promise<void> {
  checkHost(mesh, 'deleting a type')
  await mesh.catchUp()
  const hosts = hostsOf(mesh.registry!, type)
  if (hosts.length > 0)
    throw new BadInputError(
      `the class ${type} is still on ${hosts.join(', ')}. Start them without it, or "mesh members remove" those that are gone for good`,
    )
  const shards = [...mesh.registry!.shards.values()].filter(({ key }) => typeOfActor(key) === type)
  if (shards.length === 0) throw new BadInputError(`there are no actors of the type ${type}`)
  await deadLetters.erase(type) // First, because nothing would repeat it after a crash.
  const results = await Promise.all(
    shards.map(({ key: shard, epoch }) => mesh.command({ kind: 'occupy', shard, epoch, by: 'nothing' })),
  )
  if (results.some(({ ok }) => !ok))
    throw new MeshUnavailableError(
      `some shards of ${type} still have an owner. Try again when "mesh status" shows no recovery`,
      { executed: 'unknown' },
    )
}
