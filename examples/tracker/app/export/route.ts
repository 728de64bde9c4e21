import { getMesh } from 'actor-mesh/next'
import { app } from '@/mesh'
import { Ticket, User } from '@/server/actors'
import { requireUser } from '../user'

/** All data of the user, as JSON lines. It is read as fast as the browser takes it. */
export async function GET() {
  const user = await requireUser()
  const { node } = await getMesh(app)

  async function* records() {
    const profile = await node.actor(User, user).profile()
    yield { email: profile?.email, webhook: profile?.webhook?.url, report: profile?.report }
    // By name, and not by the index: there a ticket that is closed meanwhile would move to another page.
    let after: string | undefined
    do {
      const page = await node.actors({ type: Ticket, prefix: `${user}_`, after })
      if (page.unreadable) throw new Error('Some tickets are out of reach.')
      for (const { name } of page.actors) yield { id: name, ...(await node.actor(Ticket, name).view()) }
      after = page.next
    } while (after)
  }

  const all = records()
  const lines = new ReadableStream({
    async pull(stream) {
      const { done, value } = await all.next()
      if (done) stream.close()
      else stream.enqueue(Buffer.from(`${JSON.stringify(value)}\n`))
    },
  })
  return new Response(lines, {
    headers: {
      'content-type': 'application/jsonl',
      'content-disposition': 'attachment; filename="tracker.jsonl"',
      'cache-control': 'no-store',
    },
  })
}
