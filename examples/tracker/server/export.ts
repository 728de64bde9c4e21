import type { MeshNode } from 'actor-mesh'
import { ifMissing, type User } from './members'
import { Person } from './people'
import { Ticket } from './teams'

/** The account, the tickets of its teams, and its own comments, also those in former teams. */
export async function* exportOf(node: MeshNode, user: User) {
  const account = await node.actor(Person, user.id).view()
  yield { account }

  const read = async (id: string) => ({ id, ...(await node.actor(Ticket, id).view(user)) })
  let after: string | undefined
  for (const team of account.teams)
    do {
      // By name, and not by the index: there a ticket that is closed meanwhile would move to another page.
      const page = await node.admin.actors.list({ type: Ticket, prefix: `${team.id}_`, limit: 20, after })
      const tickets = await Promise.all(page.actors.map(({ name }) => read(name).catch(ifMissing)))
      for (const ticket of tickets) if (ticket) yield { ticket }
      after = page.next
    } while (after)

  do {
    const page = await node.index(Ticket, 'byCommenter').page({ prefix: [user.id], states: true, after })
    for (const { name, state } of page.rows)
      for (const comment of state.comments)
        if (comment.user === user.id) yield { comment: { on: name, ...comment } }
    after = page.next
  } while (after)
}
