// What people and programs on this machine give to a peer.

import { deepStrictEqual, doesNotMatch } from 'node:assert/strict'
import { mkdtempSync } from 'node:fs'
import { createConnection } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { TransportError } from '../../../node/net/transport/errors.ts'
import { decodeInvite, encodeInvite } from '../../../node/net/transport/invite.ts'
import { socketIn } from '../../../node/ops/control/location.ts'
import { fakeKv } from '../../../node/ops/control/test-support/fake-kv.ts'
import { FakeNode, startControlServer } from '../../../node/ops/control/test-support/fake-node.ts'
import * as envelopes from '../envelopes.ts'
import { type Targets, target } from '../target.ts'

const node = new FakeNode(mkdtempSync(join(tmpdir(), 'node-')))
node.onCall = (_type, _name, _method, args) => args
for (const method of ['withdraw', 'rotateSecret', 'expel', 'setRole', 'remove'])
  Reflect.set(node.admin.members, method, () => ({}))
Reflect.set(node.admin, 'backup', () => ({}))
await startControlServer(node)

/** Has the fields of all requests. */
const body = Buffer.from(
  JSON.stringify({
    ...{ type: 'A', name: 'b', method: 'm', args: [{ a: [1] }], init: [], options: { a: 1 }, timeoutMs: 1 },
    ...{ restart: true, limit: 1, before: 1, record: 1, file: 'f', as: 'c', target: 'p', acceptLoss: false },
    ...{ id: '0badcafe', peer: 'p', uses: 1, role: 'keep' },
    ...{ key: 'k', value: { a: 1 }, expected: null, ifVersion: 1, prefix: '', after: 0 },
  }),
)
const routes = [
  'GET /v1/status',
  ...[
    'call create restart delete history state explain rescue-registry rescue-actors backup restore-actors',
    'invite withdraw rotate expel role',
    'kv/get kv/put kv/swap kv/delete kv/keys kv/watch',
  ]
    .flatMap((names) => names.split(' '))
    .map((name) => `POST /v1/${name}`),
]

/** Resolves with all that the socket answers. */
function ask(request: Buffer): Promise<string> {
  node.asked.length = 0
  Object.assign(node.kv, fakeKv())
  let answer = ''
  return new Promise((resolve) =>
    createConnection(socketIn(node.dataDir))
      .on('data', (bytes) => {
        answer += bytes
      })
      .on('error', () => {})
      .on('close', () => resolve(answer))
      .end(request),
  )
}

const invite = {
  meshId: 'm',
  spare: ['b.example:1'],
  meshKey: 'k'.repeat(43),
  id: '0badcafe',
  secret: new Uint8Array(32),
  addresses: ['/ip4/1.2.3.4/tcp/1', 'a.example:1'],
}

export const local: Targets = {
  invites: target({
    seeds: [Buffer.from(encodeInvite(invite))],
    envelope: envelopes.invite,
    share: 50,
    refusal: TransportError,
    read: (bytes) => decodeInvite(bytes.toString()),
    check: (read, { length }) => length > 8192 || deepStrictEqual(decodeInvite(encodeInvite(read)), read),
  }),
  'control-socket': target({
    seeds: routes.map((route) => envelopes.request(route, body)),
    envelope: envelopes.http,
    share: 10,
    read: ask,
    // This node never fails, so every error is one of the request.
    check: (answer) => doesNotMatch(answer, /^HTTP\/1.1 500/),
  }),
}
