import { startMesh } from 'actor-mesh/server'
import { app } from '@/mesh'
import { signedIn } from '@/server/auth'
import { exportOf } from '@/server/export'

/** All data of the user, as JSON lines. It is read as fast as the browser takes it. */
export async function GET({ headers }: Request) {
  const { node } = await startMesh(app)
  const user = await signedIn(node, headers)
  if (!user) return new Response('Please sign in.', { status: 401 })

  const all = exportOf(node, user)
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
