// Remembers abandoned calls. One may have crashed its host, and would crash the next if the app made it again. So the next
// equal call reports the lost host, and gets a poison check (activation/poison-checks.ts).

import { hash } from 'node:crypto'
import type { BootId } from '../../../mesh/ids.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import { Recent } from './cancellation.ts'
import type { OutgoingCallInit } from './outgoing-call.ts'

const MOST_KNOWN = 1000

type Call = Pick<OutgoingCallInit, 'target' | 'method' | 'args'>

interface GivenUp {
  readonly args: string
  /** The last host to which it was sent. */
  readonly host: BootId
}

const nameOf = ({ target, method }: Call): string => `${target.key}.${method}`

export class Unanswered {
  readonly #mesh: MeshHandle
  /** The last call of each method of an actor. */
  readonly #calls = new Recent<GivenUp>(MOST_KNOWN)

  constructor(mesh: MeshHandle) {
    this.#mesh = mesh
  }

  /** How many hosts may have been lost with the call. */
  lostWith(call: Call): number {
    const host = this.#find(call)?.host
    return host === undefined || this.#mesh.registry?.boots.get(host)?.status === 'live' ? 0 : 1
  }

  /** `host`: where the call was when its caller gave it up; undefined if it was answered, or never sent. */
  ended(call: Call, host: BootId | undefined): void {
    if (host !== undefined) this.#calls.add(nameOf(call), { args: digestOf(call.args), host })
    else if (this.#find(call) !== undefined) this.#calls.delete(nameOf(call))
  }

  /** Computes no digest unless there is a candidate, which is rare. */
  #find(call: Call): GivenUp | undefined {
    const known = this.#calls.size === 0 ? undefined : this.#calls.get(nameOf(call))
    return known !== undefined && known.args === digestOf(call.args) ? known : undefined
  }
}

export const digestOf = (args: Uint8Array): string => hash('sha256', args).slice(0, 16)
