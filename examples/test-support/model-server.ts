// An OpenAI-compatible server whose every token a test decides.

import { on, once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { onTestFinished } from 'vitest'

export async function startModelServer() {
  const server = createServer()
  const requests = on(server, 'request')
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())

  async function nextRequest() {
    const [request, response] = (await requests.next()).value as [IncomingMessage, ServerResponse]
    response.setHeader('content-type', 'text/event-stream')
    const send = (choice: object) => response.write(`data: ${JSON.stringify({ choices: [choice] })}\n\n`)
    return {
      closed: once(response, 'close'),
      headers: request.headers,
      body: await json(request),
      say: (content: string) => send({ delta: { content } }),
      call(name: string, input: object) {
        const call = { index: 0, id: 'call', function: { name, arguments: JSON.stringify(input) } }
        send({ delta: { tool_calls: [call] }, finish_reason: 'tool_calls' })
        response.end('data: [DONE]\n\n')
      },
      refuse: () => response.writeHead(503).end(),
    }
  }
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1`, nextRequest }
}
