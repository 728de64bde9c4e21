// The IDs that runs of methods get, for each way in which one piece of work begins another. A rerun by another release has to
// get the same IDs, or it writes twice. All work stems from a cron job, whose seed depends only on its name and time.

import { Actor, type Workflow } from '../../../node/index.ts'
import { idOf } from '../../../node/kernel/execute/instance.ts'
import { createTestMesh } from '../../../testnet/in-process/index.ts'

type Ids = Record<string, string[]>

let noted: Ids = {}

class Noting extends Actor<{ runs: number }> {
  override state = { runs: 0 }
  note(way: string): void {
    this.state.runs++
    const wanted = ['callId', 'idempotencyKey', 'randomUUID'] as const
    noted[way] = [
      ...(noted[way] ?? []),
      wanted.map((name) => idOf(this.context, 'a mesh', name).slice(0, 12)).join(' '),
    ]
  }
}

class Origin extends Noting {
  static readonly options = { methods: { together: { transaction: true } } }

  get #other() {
    return this.context.actor(Noting, 'other')
  }

  async begin(): Promise<void> {
    this.note('job')
    await this.#other.note('nested call')
    await this.#other.note('nested call')
    await this.#other.with({ idempotencyKey: 'a key' }).note('nested call with a key')
    await this.context.actor(Origin, 'second').together()
    this.#other.send.note('send')
    noted['name of an alarm'] = [this.schedule.after(1000, this.note, 'alarm')]
    this.schedule.with({ id: 'named' }).after(2000, this.note, 'alarm with an ID')
    this.workflows.start('flow', this._flow)
  }

  async together(): Promise<void> {
    await this.#other.note('call of a transaction')
  }

  async _flow(flow: Workflow): Promise<void> {
    await flow.step('step', () => this.#other.note('call of a step'))
    await flow.turn('turn', () => void this.#other.send.note('send of a turn'))
  }
}

/** `cron` has to be due once in the hour after `now`. */
export async function idsOfRuns({ now, cron }: { now: number; cron: string }): Promise<Ids> {
  noted = {}
  const jobs = { nightly: { cron, timeZone: 'UTC', actor: 'Origin', method: 'begin' } }
  await using mesh = await createTestMesh({ actors: { Origin, Noting }, jobs, now, peers: 1 })
  await mesh.advance('1 hour')
  return noted
}
