// A transaction moves money once, one that throws moves none, and an audit never sees half of one.

import type { Account } from '../actors.ts'
import { check, type Stage, type Story } from '../stage.ts'

const TEAMS = 5
const ACCOUNTS_IN_TEAM = 3

class Regret extends Error {}

/** The accounts of a team share a host if `type` has a placement key. */
export function transfers({ node }: Stage, type: typeof Account): Story {
  const balances = new Map<string, number>()

  return {
    async run(round) {
      const team = Array.from({ length: ACCOUNTS_IN_TEAM }, (_, n) => `team-${round % TEAMS}:${n}`)
      const from = team[round % team.length]!
      const to = team[(round + 1) % team.length]!
      const transfer = () =>
        node.transaction(
          async (tx) => {
            await tx.actor(type, from).add(-round)
            await tx.actor(type, to).add(round)
          },
          { idempotencyKey: `${type.name}-${round}`, name: 'transfer', args: [round] },
        )
      const regretted = node.transaction(async (tx) => {
        await tx.actor(type, to).add(1)
        throw new Regret()
      })
      const audit = node.transaction((tx) => Promise.all(team.map((name) => tx.actor(type, name).read())))
      const [seen] = await Promise.all([
        audit,
        transfer().then(transfer),
        regretted.catch((error: unknown) => error instanceof Regret || Promise.reject(error)),
      ])
      balances.set(from, (balances.get(from) ?? 0) - round)
      balances.set(to, (balances.get(to) ?? 0) + round)
      check(
        `the sum of ${type.name} ${team}`,
        seen.reduce((sum, balance) => sum + balance),
        0,
      )
    },
    async finish() {
      for (const [name, balance] of balances)
        check(`the balance of ${type.name} ${name}`, await node.actor(type, name).read(), balance)
    },
  }
}
