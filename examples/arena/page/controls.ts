// Turns keys and fingers into inputs. An input holds until the next one, so only changes are sent.

import type { Input, Point } from '../game.ts'

/** How many pixels a finger moves for full speed. */
const STICK_LENGTH = 40

export class Controls {
  readonly #onInput: (input: Input) => void
  readonly #keys = new Set<string>()
  #stick: { pointerId: number; from: Point; aim: Point } | undefined

  constructor(surface: HTMLElement, onInput: (input: Input) => void) {
    this.#onInput = onInput
    addEventListener('keydown', (event) => {
      if (event.code === 'Space') event.preventDefault() // Space would also press the focused button of the shop.
      if (event.repeat) return
      this.#keys.add(event.code)
      this.send(event.code === 'Space')
    })
    addEventListener('keyup', ({ code }) => this.#keys.delete(code) && this.send())
    addEventListener('blur', () => {
      this.#keys.clear()
      this.send()
    })

    surface.onpointerdown = ({ pointerId, x, y }) => {
      if (this.#stick) return this.send(true)
      surface.setPointerCapture(pointerId)
      this.#stick = { pointerId, from: { x, y }, aim: { x: 0, y: 0 } }
    }
    surface.onpointermove = ({ pointerId, x, y }) => {
      if (this.#stick?.pointerId !== pointerId) return
      const { from, aim } = this.#stick
      const length = Math.max(STICK_LENGTH, Math.hypot(x - from.x, y - from.y))
      const next = { x: (x - from.x) / length, y: (y - from.y) / length }
      if (Math.hypot(next.x - aim.x, next.y - aim.y) < 0.1) return
      this.#stick.aim = next
      this.send()
    }
    surface.onpointerup = surface.onpointercancel = ({ pointerId }) => {
      if (this.#stick?.pointerId !== pointerId) return
      this.#stick = undefined
      this.send()
    }
  }

  send(dash = false) {
    const held = (...codes: string[]) => Number(codes.some((code) => this.#keys.has(code)))
    const aim = this.#stick?.aim ?? {
      x: held('ArrowRight', 'KeyD') - held('ArrowLeft', 'KeyA'),
      y: held('ArrowDown', 'KeyS') - held('ArrowUp', 'KeyW'),
    }
    this.#onInput({ ...aim, dash })
  }
}
