// Stops, kills, restarts or deletes an actor for an app. A member of a shard first gets an entry of its own. Each is
// then a command to the head, followed by a wait until the registry has the result.

import { type ActorKey, actorKey } from '../../mesh/ids.ts'
import { isOver } from '../../mesh/registry/actor-table.ts'
import { isReplaced } from '../../mesh/registry/life-numbers.ts'
import type { ActorEntry, Command } from '../../mesh/registry/types.ts'
import { BadInputError, MeshUnavailableError } from '../api/errors.ts'
import type { MeshHandle } from '../driver/mesh-handle.ts'
import { checkHost } from '../driver/rights.ts'
import { currentScope } from './call/scope.ts'
import type { Directory } from './directory.ts'

export interface EndingInit {
  readonly mesh: MeshHandle
  readonly directory: Directory
  /** Resolves with true once the condition holds, and with false when the time is up or the node closes. */
  readonly until: (condition: () => boolean, timeoutMs: number) => Promise<boolean>
}

/** If the actor's host is lost meanwhile, that is noticed, and the host recovered, within this time. */
const TIMEOUT_MS = 30_000

export class Ending {
  readonly #init: EndingInit

  constructor(init: EndingInit) {
    this.#init = init
  }

  stop(type: string, name: string, timeoutMs = TIMEOUT_MS): Promise<void> {
    const command = ({ key: actor, incarnation }: ActorEntry): Command => ({
      kind: 'stop',
      actor,
      incarnation,
    })
    return this.#end(actorKey(type, name), 'stopped', command, isOver, timeoutMs)
  }

  kill(type: string, name: string, restart: boolean, timeoutMs = TIMEOUT_MS): Promise<void> {
    const command = ({ key: actor, incarnation, epoch }: ActorEntry): Command => ({
      kind: 'kill',
      actor,
      incarnation,
      epoch,
      restart,
    })
    return this.#end(actorKey(type, name), 'killed', command, restart ? isRestarted : isOver, timeoutMs)
  }

  restart(type: string, name: string): Promise<void> {
    const command = ({ key: actor, incarnation }: ActorEntry): Command => ({
      kind: 'restart',
      actor,
      incarnation,
    })
    return this.#end(actorKey(type, name), 'restarted', command, isRestarted, TIMEOUT_MS)
  }

  delete(type: string, name: string, { force = false, timeoutMs = TIMEOUT_MS } = {}): Promise<void> {
    const command = ({ key: actor, incarnation }: ActorEntry): Command => ({
      kind: 'delete',
      actor,
      incarnation,
      ...(force && { force }),
    })
    return this.#end(actorKey(type, name), 'deleted', command, () => false, timeoutMs)
  }

  async #end(
    key: ActorKey,
    what: string,
    command: (before: ActorEntry) => Command,
    isDone: (now: ActorEntry, before: ActorEntry) => boolean,
    timeoutMs: number,
  ): Promise<void> {
    const { mesh, until, directory } = this.#init
    checkHost(mesh, 'ending or restarting an actor')
    await mesh.catchUp(timeoutMs)
    // Nothing runs in a shard without a home. And a member that waits for its birth would lose its arguments.
    const group = mesh.registry?.actors.groupOf(key)
    if (isDone === isRestarted && group?.census && group.home === null && (await directory.has(key))) return
    const before = await directory.detached(key, timeoutMs)
    if (before === undefined)
      throw new BadInputError(`there is no actor ${key}. \`mesh actors\` lists those that exist`)
    const result = await mesh.command(command(before), timeoutMs)
    // It may have returned to its shard in between.
    if (!mesh.registry!.actors.has(key) && !isReplaced(mesh.registry!, key, before.incarnation))
      return this.#end(key, what, command, isDone, timeoutMs)
    if (!result.ok) throw new BadInputError(`${key} can't be ${what}: ${result.detail}`)
    // It ends after this call, of its own or of another one that it waits for, which would wait for itself here.
    if (currentScope()?.chain.includes(key)) return
    const over = (): boolean => {
      const now = mesh.registry?.actors.get(key)
      return now === undefined || now.incarnation !== before.incarnation || isDone(now, before)
    }
    if (await until(over, timeoutMs)) return
    throw new MeshUnavailableError(
      `${key} is not ${what} yet: its host has not finished within ${timeoutMs} ms. It will be ${what} when the host finishes or is lost`,
    )
  }
}

const isRestarted = (now: ActorEntry, { epoch, home }: ActorEntry): boolean =>
  isOver(now) || now.epoch > epoch || home === null
