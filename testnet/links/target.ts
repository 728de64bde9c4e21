// Whether a peer's port is open. A proxy in front of a dead process must refuse as the port itself would, because peers
// conclude from a refusal that a process is gone.

import { connect } from 'node:net'

/** Other peers can reach a starting peer this long after it has opened its port. */
const POLL_MS = 20

export class LinkTarget {
  readonly port: number
  readonly #changed: (open: boolean) => void
  #open = false
  #looking: Promise<boolean> | undefined
  #timer: NodeJS.Timeout | undefined
  #ended = false

  constructor(port: number, changed: (open: boolean) => void) {
    this.port = port
    this.#changed = changed
  }

  /** Checks now, and while the port is closed, again and again. */
  look(): Promise<boolean> {
    this.#looking ??= this.#probe().finally(() => {
      this.#looking = undefined
    })
    return this.#looking
  }

  end(): void {
    this.#ended = true
    clearTimeout(this.#timer)
  }

  async #probe(): Promise<boolean> {
    clearTimeout(this.#timer)
    const open = await isOpen(this.port)
    if (this.#ended) return open
    if (open !== this.#open) {
      this.#open = open
      this.#changed(open)
    }
    if (!open) this.#timer = setTimeout(() => void this.look(), POLL_MS)
    return open
  }
}

const isOpen = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port })
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', () => resolve(false))
  })
