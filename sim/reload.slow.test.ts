// A reload of one machine under load (docs/adr/0078). On virtual time, code takes no time, so a long wait here is a time-out.

import { expect, test } from 'vitest'
import { attachedPeer } from '../mesh/ids.ts'
import { Actor } from '../node/api/actor.ts'
import { index } from '../node/api/indexes.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import { AppRun } from './app-run.ts'

class Ticket extends Actor<{ team: string }> {
  static readonly indexes = { byTeam: index(({ team }: { team: string }) => ({ key: [team] })) }
  override state = { team: '' }
  open(team: string): void {
    this.state.team = team
  }
}

class Team extends Actor<{ tickets: number }> {
  static readonly options = { methods: { open: { transaction: true }, count: { read: true } } }
  override state = { tickets: 0 }
  async open(): Promise<void> {
    const { name } = this.context
    expect(await this.count()).toBe(this.state.tickets)
    await this.context.actor(Ticket, `${name}-${++this.state.tickets}`).open(name)
  }
  count(): Promise<number> {
    return this.context.index(Ticket, 'byTeam').count({ prefix: [this.context.name] })
  }
}

/** A transaction with a query, a query, and a plain write. */
const REQUESTS = [
  ['Team', 'open', []],
  ['Team', 'count', []],
  ['Ticket', 'open', ['another']],
] as const

const MACHINE = nameOf(0)
const USERS = 6
/** From the end of a holder until the next one starts. */
const GAP_MS = 300

class Reload extends AppRun {
  constructor() {
    super({ seed: 1, random: () => 0, trace: undefined, peers: [MACHINE], limits: {}, wire: false })
  }

  protected appFor() {
    return { types: { Team, Ticket } }
  }

  /** Resolves with the duration of each request, in milliseconds. */
  async run(): Promise<readonly number[]> {
    const { mesh } = this
    const [caller, former, next] = ['1', '2', '3'].map((nonce) => attachedPeer(MACHINE, nonce))
    await this.begin()
    for (const id of [caller!, former!]) await mesh.start(id)
    const durations: number[] = []
    let isOver = false
    const users = Array.from({ length: USERS }, async (_, user) => {
      for (let n = user; !isOver; n++, await this.pause(100)) {
        const [type, method, args] = REQUESTS[n % REQUESTS.length]!
        const began = mesh.clock.now
        await this.runtimes.get(caller!)!.call(type, `${user}`, method, args)
        durations.push(mesh.clock.now - began)
      }
    })
    for (const step of [
      () => mesh.start(next!),
      () => mesh.await(this.shutDown(MACHINE, true)),
      () => mesh.start(MACHINE),
      () => mesh.await(this.shutDown(former!, true)),
    ]) {
      await mesh.clock.run(GAP_MS)
      await step()
    }
    await mesh.clock.run(GAP_MS)
    isOver = true
    await mesh.await(Promise.all(users))
    return durations
  }
}

test('in a reload, a request waits for the next holder, and for no time-out', {
  timeout: 120_000,
}, async () => {
  const reload = new Reload()
  try {
    const longest = Math.max(...(await reload.run()))
    expect(longest).toBeGreaterThan(GAP_MS / 2)
    expect(longest).toBeLessThan(1000)
  } finally {
    reload.end()
  }
})
