// Inboxes that throw or hang, for the tests of their shares in outboxes and among the dead letters.

import { expect, onTestFinished } from 'vitest'
import { Actor, type ActorOptions, type MeshError } from '../../../node/index.ts'
import { makeTarget, outboxFor } from '../../../node/kernel/call/target.ts'
import { createTestMesh } from '../index.ts'

export const MIB = 2 ** 20
/** While this is broken, `refuse` throws. */
export const service = { isBroken: true }

export class Inbox extends Actor {
  static readonly options: ActorOptions = { retry: { attempts: 1, maxDelayMs: 60_000 } }
  override state = { taken: 0 }
  take(_text: string) {
    this.state.taken++
  }
  refuse(_text: string) {
    if (service.isBroken) throw new Error('no')
  }
  async hang(_text: string) {
    await new Promise(() => {})
  }
  taken() {
    return this.state.taken
  }
}

type Sender = 'the app' | 'an actor'
type Method = 'take' | 'refuse' | 'hang'

export class Notifier extends Actor {
  async tell(names: string[], method: Method, bytes: number) {
    for (const name of names) await this.context.actor(Inbox, name).send[method]('x'.repeat(bytes))
  }
}

const outboxOf = (name: string) => outboxFor(makeTarget('Inbox', name, undefined, [])).key
/** The app's sends to all of these share one outbox. */
export const [ADA = '', ...RUDE] = Array.from({ length: 200 }, (_, n) => `${n}`)
  .filter((name) => outboxOf(name) === outboxOf('0'))
  .slice(0, 3)

export async function stage(sender: Sender) {
  service.isBroken = true
  const mesh = await createTestMesh({ peers: 1, actors: { Inbox, Notifier }, patienceMs: 10, log: () => {} })
  onTestFinished(() => mesh.close())
  /** Resolves with `stored`, or with the code of the refusal. */
  const send = async (name: string, method: Method, bytes: number): Promise<string> => {
    const sending =
      sender === 'the app'
        ? mesh.actor(Inbox, name).send[method]('x'.repeat(bytes))
        : mesh.actor(Notifier, 'main').tell([name], method, bytes)
    const outcome = await sending.then(
      () => 'stored',
      ({ code }: MeshError) => code,
    )
    await mesh.advance(300)
    return outcome
  }
  /** Takes all the room that the target can get, with ever smaller sends. */
  const fill = async (name: string, method: Method): Promise<void> => {
    for (const bytes of [7.5 * MIB, 1.75 * MIB, MIB / 2, MIB / 8])
      for (let n = 0; (await send(name, method, bytes)) === 'stored'; n++) expect(n).toBeLessThan(16)
  }
  const letters = (name: string) => mesh.node.admin.deadLetters.list({ actor: `Inbox/${name}` })
  return { mesh, send, fill, letters }
}

/** Targets that throw take all that they can get. After a restart, the sends and the letter for another target still pass. */
export async function checkBesideFailures(sender: Sender): Promise<void> {
  const { mesh, send, fill, letters } = await stage(sender)
  for (const name of RUDE) await fill(name, 'refuse')
  await mesh.crash(0)
  await mesh.restart(0)
  for (const name of RUDE) expect(await send(name, 'refuse', MIB / 4)).toBe('TASK_QUEUE_FULL')
  expect([await send(ADA, 'take', MIB / 2), await send(ADA, 'refuse', MIB / 2)]).toEqual(['stored', 'stored'])
  expect(await mesh.actor(Inbox, ADA).taken()).toBe(1)
  expect(await letters(ADA)).toHaveLength(1)
}
