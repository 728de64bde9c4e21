// Webhooks in the format of https://www.standardwebhooks.com, so receivers can check them with its libraries.

import { createHmac } from 'node:crypto'
import http from 'node:http'
import https from 'node:https'
import type { Services, Workflow } from 'actor-mesh'
import { useAgent as filteringAgent } from 'request-filtering-agent'

export type Webhook = { url: string; secret: string }
export type Event = { type: string; timestamp: Date; data: object }

declare module 'actor-mesh' {
  interface Services {
    webhooks: ReturnType<typeof createWebhooks>
  }
}

/** Tries eight times in about 80 minutes, always with the same ID. */
export async function deliver(flow: Workflow, services: Services, team: string, to: Webhook, event: Event) {
  const limit = { name: `webhooks of ${team}`, concurrency: 4 }
  const options = { attempts: 8, delayMs: 1000, factor: 4, maxDelayMs: 3600_000, timeoutMs: 10_000, limit }
  try {
    await flow.step('post', ({ key, signal }) => services.webhooks.post(to, key, event, signal), options)
  } catch {
    // A user's broken receiver is nothing that an operator could repair, so it leaves no dead letter.
  }
}

export function createWebhooks({ allowPrivate }: { allowPrivate: boolean }) {
  return {
    async post({ url, secret }: Webhook, id: string, event: Event, signal?: AbortSignal): Promise<void> {
      const body = JSON.stringify(event)
      const seconds = Math.floor(Date.now() / 1000)
      const hmac = createHmac('sha256', Buffer.from(secret.replace('whsec_', ''), 'base64'))
      const headers = {
        'content-type': 'application/json',
        'webhook-id': id,
        'webhook-timestamp': seconds,
        'webhook-signature': `v1,${hmac.update(`${id}.${seconds}.${body}`).digest('base64')}`,
      }
      // Users choose the URL, and must not reach our own network with it. The agent checks the address to which it
      // connects, whatever the name has resolved to before. No redirect is followed.
      const { href, protocol } = new URL(url)
      const agent = filteringAgent(href, { allowPrivateIPAddress: allowPrivate })
      const request = (protocol === 'https:' ? https : http).request(href, {
        method: 'POST',
        headers,
        agent,
        signal,
      })
      // The listener for errors stays, because a receiver can cause one after its status, too.
      const response = await new Promise<http.IncomingMessage>((resolve, reject) =>
        request.on('response', resolve).on('error', reject).end(body),
      )
      const { statusCode = 0 } = response.destroy()
      if (statusCode < 200 || statusCode >= 300) throw new Error(`The receiver answered with ${statusCode}.`)
    },
  }
}
