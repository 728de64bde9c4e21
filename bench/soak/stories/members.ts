// Of two members who want one address, one gets it. Queries, a watch and the change feed show the winner, until she is deleted.

import { hasCode } from '../../../node/api/errors.ts'
import { Member } from '../actors.ts'
import { check, checkSoon, type Stage, type Story } from '../stage.ts'

export function members(stage: Stage): Story {
  const { node } = stage
  /** The address of each member, as the feed has told it. */
  const copy = new Map<string, string>()
  const stop = new AbortController()

  async function follow(): Promise<void> {
    for await (const { name, state } of node.changes(Member, { signal: stop.signal }))
      if (state?.email) copy.set(name, state.email)
      else copy.delete(name)
  }
  follow().catch((error: unknown) => stop.signal.aborted || stage.report(error))

  return {
    async run(round) {
      const club = `club-${round}`
      const email = `${round}@example.com`
      const rivals = [`ada-${round}`, `bob-${round}`]
      const join = (name: string): Promise<string[]> =>
        node
          .actor(Member, name)
          .join(club, email)
          .then(
            () => [name],
            (error: unknown) => (hasCode(error, 'TAKEN') ? [] : Promise.reject(error)),
          )
      let watched: number | undefined
      using watching = new DisposableStack()
      const counts = node.index(Member, 'club').watchCount({ prefix: [club] })
      watching.defer(
        counts.subscribe(({ value }) => {
          watched = value
        }),
      )
      async function checkHolders(holders: readonly string[]): Promise<void> {
        const { rows } = await node.index(Member, 'club').page({ prefix: [club] })
        check(
          `the members of ${club}`,
          rows.map(({ name }) => name),
          holders,
        )
        check(`the holder of ${email}`, (await node.index(Member, 'email').get(email))?.name, holders[0])
        const copied = () => rivals.filter((name) => copy.get(name) === email)
        await checkSoon(stage, `the holders of ${email} in the feed`, copied, holders)
        await checkSoon(stage, `the watched size of ${club}`, () => watched, holders.length)
      }

      const winners = (await Promise.all(rivals.map(join))).flat()
      check(`the number of those who got ${email}`, winners.length, 1)
      await checkHolders(winners)
      await stage.sleep(stage.drawMs())
      await node.deleteActor(Member, winners[0]!)
      await checkHolders([])
    },
    async finish() {
      stop.abort()
      check('members in the feed', [...copy.keys()], [])
      check('rows of members', await node.index(Member, 'club').count(), 0)
    },
  }
}
