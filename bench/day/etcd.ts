// etcd for the day. Calls go through its JSON gateway, so its rates say little. A change writes the whole record.

import { once } from 'node:events'
import { request } from 'node:http'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type { NoteRow, Tools } from '../harness/case.ts'
import { ETCD_HOW, etcdCluster } from '../peers/etcd.ts'
import { type Foreign, skipped } from '../peers/foreign.ts'
import { FIELDS, healthy, SERVERS, type System } from './system.ts'

/** Together as long as a call of the mesh may take. */
const ATTEMPTS = 30
const ATTEMPT_MS = 1000
const PAUSE_MS = 20

/** A key's version is 1 after its first put. */
interface Answer {
  readonly kvs?: readonly { readonly version: string }[]
  readonly prev_kv?: { readonly version: string }
}

export async function etcdSystem(bench: Tools): Promise<System | NoteRow> {
  const cluster = await etcdCluster(bench)
  if (cluster === undefined) return skipped('etcd', ETCD_HOW)
  const members: Foreign[] = []
  const serving = new Set<number>()
  const url = (n: number): string => `http://127.0.0.1:${cluster.ports[n]}`
  const start = async (n: number): Promise<void> => {
    members[n] = cluster.start(n)
    await healthy(`${url(n)}/health`)
    serving.add(n)
  }
  const stopBy = (signal: NodeJS.Signals) => (n: number) => {
    serving.delete(n)
    return members[n]!.stop(signal)
  }
  let turn = 0
  const ask = async (method: string, name: string, more = {}): Promise<Answer> => {
    for (let attempt = 1; ; attempt++) {
      try {
        const member = [...serving][turn++ % serving.size]!
        return await post(`${url(member)}/v3/kv/${method}`, { key: btoa(name), ...more })
      } catch (error) {
        if (attempt === ATTEMPTS) throw error
        await sleep(PAUSE_MS)
      }
    }
  }
  await Promise.all(SERVERS.map(start))
  return {
    version: cluster.version,
    mayApplyTwice: true,
    insert: (name, fields) => ask('put', name, { value: btoa(fields.join('')) }),
    read: async (name) => Number((await ask('range', name)).kvs?.[0]?.version) - 1,
    update: async (name, _field, text) =>
      Number((await ask('put', name, { value: btoa(text.repeat(FIELDS)), prev_kv: true })).prev_kv?.version),
    processes: () => members,
    servers: { start, stop: stopBy('SIGTERM'), kill: stopBy('SIGKILL') },
  }
}

/** `fetch` would take more of the processors, which the servers share with this client. */
async function post(url: string, body: object): Promise<Answer> {
  const sent = request(url, { method: 'POST', signal: AbortSignal.timeout(ATTEMPT_MS) })
  sent.on('error', () => {}) // a late error also fails the response
  const [response] = await once(sent.end(JSON.stringify(body)), 'response')
  const answer = await json(response)
  if (response.statusCode !== 200) throw new Error(`etcd answered ${JSON.stringify(answer)}`)
  return answer as Answer
}
