// An actor in a worker whose parallel branches share a variable, and whose worker ends once in the middle of a call.

import { existsSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Actor } from '../../../index.ts'

export class Board extends Actor {
  static readonly options = {
    methods: { notes: { read: true }, count: { read: true, replay: false } },
  }
  override state = { notes: [] as string[] }
  async answerAfter(ms: number): Promise<void> {
    await sleep(ms)
  }
  note(text: string): void {
    this.state.notes.push(text)
  }
  notes(): string[] {
    return this.state.notes
  }
  count(): number {
    return this.state.notes.length
  }
}

export class Branches extends Actor {
  static readonly options = { isolation: { worker: import.meta.url } }

  /** The first run creates the file `marker`. Returns the order in which the branches have ended, and what only the rerun reads. */
  async run(marker: string, detour: 'microtasks' | 'send'): Promise<[order: string, notes: number]> {
    const board = (name: string) => this.context.actor(Board, `${this.context.name} ${name}`)
    const order: string[] = []
    const early = async (): Promise<void> => {
      await board('early').answerAfter(0)
      if (detour === 'send') await board('log').send.note('sent')
      else for (let n = 0; n < 20; n++) await null
      order.push('early')
    }
    const late = async (): Promise<void> => {
      await board('late').answerAfter(300)
      order.push('late')
    }
    const isRerun = existsSync(marker)
    const notes = isRerun ? await board('main').count() : 0
    await Promise.all([early(), late()])
    await board('main').note(order.join())
    if (isRerun) return [order.join(), notes]
    writeFileSync(marker, '')
    return process.exit()
  }
}
