import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { peerId } from '../../mesh/ids.ts'
import { NO_ACCESS } from '../../mesh/registry/state.ts'
import type { Access } from '../../mesh/registry/types.ts'
import type { MeshDriver } from '../driver/driver.ts'
import type { LibP2pNetwork } from '../transport/network.ts'
import { idOfSecret, secretOfInvite } from '../transport/secret.ts'
import { Credentials } from './credentials.ts'
import { Doorkeeper } from './doorkeeper.ts'

const [first, second, third] = [1, 2, 3].map((n) => new Uint8Array(32).fill(n)) as [
  Uint8Array,
  Uint8Array,
  Uint8Array,
]
const gone = peerId('gone')
const table = (access: Partial<Access>) => ({ access: { ...NO_ACCESS, ...access }, peers: new Map() })
const withSecret = (secret: Uint8Array, n: number) => table({ secret: { id: idOfSecret(secret), n } })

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

test('K1 older states of the registry bring back neither a peer nor a secret, also after a start', async () => {
  const { open } = onDisk()
  const before = await open()
  before.give(first)
  before.follow(
    table({ expelled: [{ peer: gone, name: '', at: 0 }], secret: { id: idOfSecret(third), n: 2 } }),
  )
  before.receive([third, second])
  const credentials = await open()
  credentials.follow(withSecret(second, 1))
  credentials.follow(table({ known: [{ peer: gone, name: '' }] }))
  expect([credentials.present, credentials.standing(gone)]).toEqual([third, 'expelled'])
  expect(credentials.secrets).toEqual([third, second, first])
})

test('K2 while the new secret is missing, none is accepted or passed on, and no other takes its place', async () => {
  const credentials = await onDisk().open()
  credentials.give(first)
  credentials.follow(withSecret(second, 1))
  credentials.receive([third, second])
  expect([credentials.present, credentials.shared, credentials.secrets]).toEqual([undefined, [], [first]])
  credentials.receive([second])
  expect(credentials.present).toEqual(second)
})

test('an invite counts until the secret is there from which it comes', async () => {
  const credentials = await onDisk().open()
  credentials.give(secretOfInvite(second, 'id'), 'id')
  credentials.receive([third])
  expect([credentials.present, credentials.invite?.id]).toEqual([undefined, 'id'])
  credentials.receive([second, first])
  expect([credentials.present, credentials.invite]).toEqual([second, undefined])
})

test('doorkeeper D3: a new peer that reads the registry from its beginning never takes the expelled one for a member', async () => {
  const self = peerId('new')
  let read: (state: ReturnType<typeof table>) => void = () => expect.unreachable()
  const onRegistry = (listener: typeof read) => {
    read = listener
  }
  const driver = { self, admitted: false, onRegistry, onService() {}, onWay() {} }
  const doorkeeper = new Doorkeeper(await onDisk().open(), driver as unknown as MeshDriver)
  doorkeeper.start({} as LibP2pNetwork)
  onTestFinished(() => doorkeeper.stop())
  read(table({ known: [{ peer: gone, name: '' }] }))
  expect(doorkeeper.standing(gone)).toBe('stranger')
  driver.admitted = true
  read(table({ known: [{ peer: self, name: '' }], expelled: [{ peer: gone, name: '', at: 0 }] }))
  expect([doorkeeper.standing(self), doorkeeper.standing(gone)]).toEqual(['member', 'expelled'])
})

test('a damaged list is reported without its content', async () => {
  const { files } = onDisk()
  writeFileSync(files.access, '{"earlier":[hush', { mode: 0o600 })
  const warnings: string[] = []
  await Credentials.open(files, [], (text) => warnings.push(text))
  expect(warnings).toEqual([`${files.access} was damaged, and is made anew. Check the disk`])
})
