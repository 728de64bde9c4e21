import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { type PeerId, peerId } from '../../../mesh/ids.ts'
import { NO_ACCESS } from '../../../mesh/registry/state.ts'
import type { MeshAccess } from '../../../mesh/registry/types.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import { createIdentity, peerIdOf } from '../transport/identity.ts'
import type { LibP2pNetwork } from '../transport/network.ts'
import { Authorizer } from './authorizer.ts'
import { Credentials } from './credentials.ts'

const gone = peerId('gone')
const table = (version: number, peers: readonly PeerId[], more: Partial<MeshAccess> = {}): MeshAccess => ({
  ...NO_ACCESS,
  version,
  members: peers.map((peer) => ({ peer, name: '', role: 'host' })),
  secrets: ['first'],
  ...more,
})

function onDisk() {
  const dir = mkdtempSync(join(tmpdir(), 'credentials-'))
  const files = { secret: join(dir, 'secret'), access: join(dir, 'access') }
  const opened: Credentials[] = []
  onTestFinished(async () => {
    for (const credentials of opened) await credentials.idle()
    rmSync(dir, { recursive: true })
  })
  const open = async (): Promise<Credentials> => {
    await opened.at(-1)?.idle()
    opened.push(await Credentials.open(files, [], expect.unreachable))
    return opened.at(-1)!
  }
  return { files, open }
}

test('[revocations-are-kept] older states of the registry bring back neither a peer nor a secret, also after a start', async () => {
  const { open } = onDisk()
  const before = await open()
  before.follow(table(5, [], { expelled: [{ peer: gone, name: '', at: 0 }], secrets: ['second', 'first'] }))
  const credentials = await open()
  credentials.follow(table(3, [gone]))
  expect([credentials.meshKey, credentials.roles.size, credentials.isExpelled(gone)]).toEqual([
    'second',
    0,
    true,
  ])
})

test('[member-list-never-goes-back]: a peer that reads the registry from its beginning never takes a former member for one', async () => {
  const identity = await createIdentity()
  const self = peerIdOf(identity)
  let read: (state: { access: MeshAccess }) => void = () => expect.unreachable()
  const onRegistry = (listener: typeof read) => {
    read = listener
  }
  const authorizer = new Authorizer(await onDisk().open(), identity)
  authorizer.start(
    { admitted: false, onRegistry, onWay() {} } as unknown as MeshDriver,
    { cut() {}, useMeshKey() {} } as unknown as LibP2pNetwork,
  )
  onTestFinished(() => authorizer.stop())
  for (const access of [table(1, [gone]), table(3, [self]), table(2, [self, gone])]) {
    read({ access })
    expect(authorizer.standing(gone)).toBe('stranger')
  }
  expect(authorizer.standing(self)).toBe('member')
})

test('a damaged list is reported without its content', async () => {
  const { files } = onDisk()
  writeFileSync(files.access, '{"secret":hush', { mode: 0o600 })
  const warnings: string[] = []
  await Credentials.open(files, [], (text) => warnings.push(text))
  expect(warnings).toEqual([`${files.access} was damaged, and is made anew. Check the disk`])
})

test('[secret-stored-before-proposed] a start takes up the secret that the registry names, and keeps no other for good', async () => {
  const { files, open } = onDisk()
  const before = await open()
  const [lost, named] = await Promise.all([before.propose(), before.propose()])
  const credentials = await open()
  credentials.follow(table(1, [], { secrets: ['first'] }))
  expect(credentials.secret).toBeUndefined()
  credentials.follow(table(2, [], { secrets: [named, lost, 'first'] }))
  expect((await open()).secret?.publicKey).toBe(named)
  expect(JSON.parse(readFileSync(files.access, 'utf8'))).not.toHaveProperty('proposed')
})
