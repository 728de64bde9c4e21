// Stops, kills, restarts or deletes an actor for an app. Each is a command to the head, followed by a wait until the registry has the result.

import { type ActorKey, actorKey } from '../../mesh/ids.ts'
import type { ActorEntry, Command } from '../../mesh/registry/types.ts'
import { BadInputError, MeshUnavailableError } from '../api/errors.ts'
import type { MeshHandle } from '../driver/mesh-handle.ts'
import { currentScope } from './call/scope.ts'

export interface EndingInit {
  readonly mesh: MeshHandle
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

  delete(type: string, name: string, timeoutMs = TIMEOUT_MS): Promise<void> {
    const command = ({ key: actor, incarnation }: ActorEntry): Command => ({
      kind: 'delete',
      actor,
      incarnation,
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
    const { mesh, until } = this.#init
    await mesh.catchUp(timeoutMs)
    const before = mesh.registry?.actors.get(key)
    if (before === undefined)
      throw new BadInputError(`there is no actor ${key}. \`mesh actors\` lists those that exist`)
    const result = await mesh.command(command(before), timeoutMs)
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

const isOver = ({ status }: ActorEntry): boolean => status.kind === 'stopped' || status.kind === 'dead'
const isRestarted = (now: ActorEntry, { epoch, home }: ActorEntry): boolean =>
  isOver(now) || now.epoch > epoch || home === null
