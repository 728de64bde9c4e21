import type { MeshNode } from 'actor-mesh'
import { ifMissing, type User } from './members'
import { Person } from './people'
import { Ticket } from './teams'

/** The account, the tickets of its teams, and its own comments, also those in former teams. */
export async function* exportOf(node: MeshNode, user: User) {
  const account = await node.actor(Person, user.id).view()
  yield { account }

  let after: string | undefined
  for (const team of account.teams)
    do {
      // By name, and not by the index: there a ticket that is closed meanwhile would move to another page.
      const page = await node.actors({ type: Ticket, prefix: `${team.id}_`, after })
      if (page.unreadable) throw new Error('Some tickets are out of reach.')
      for (const { name } of page.actors) {
        const ticket = await node.actor(Ticket, name).view(user).catch(ifMissing)
        if (ticket) yield { ticket: { id: name, ...ticket } }
      }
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
