import { createHash, hash } from 'node:crypto'
import { Actor } from '../../node/api/actor.ts'
import type { Workflow } from '../../node/api/workflow-types.ts'

/** 100 kB that follow from the name, and cannot be compressed. */
export const contentOf = (name: string): Uint8Array =>
  new Uint8Array(createHash('shake256', { outputLength: 100_000 }).update(name).digest())

export class Doc extends Actor<{ bytes: Uint8Array }> {
  static readonly options = { methods: { digest: { read: true } } }
  override state: { bytes: Uint8Array } = { bytes: new Uint8Array() }

  fill(name: string): void {
    this.state.bytes = contentOf(name)
  }
  clear(): void {
    this.state.bytes = new Uint8Array()
  }
  digest(): string {
    return hash('sha1', this.state.bytes)
  }
}

/** A chain of promised work that never ends: an alarm, a workflow, a send. If one is given up, the count stops. */
export class Relay extends Actor<{ rounds: number[] }> {
  static readonly options = { methods: { rounds: { read: true } }, retry: { attempts: 1 } }
  override state = { rounds: [] as number[] }

  begin(round: number): void {
    this.state.rounds.push(round)
    this.schedule.after(200, this._ring, round)
  }
  _ring(round: number): void {
    this.workflows.start(`${round}`, this._pass, round)
  }
  async _pass(flow: Workflow, round: number): Promise<void> {
    await flow.step('pass', () => this.context.actor(Relay, 'second').pass(round), { attempts: 2 })
  }
  pass(round: number): void {
    void this.context.actor(Relay, 'first').send.begin(round + 1)
  }
  rounds(): number[] {
    return this.state.rounds
  }
}
