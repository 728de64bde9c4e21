// A mesh changes its encryption key while calls go on, and while peers crash.

import { expect, test } from 'vitest'
import { Cipher } from '../checkpoint/records/cipher.ts'
import { type PeerId, peerId } from '../mesh/ids.ts'
import { encryptionStatus } from '../node/net/trust/encryption-key.ts'
import { seededRandom } from '../testnet/random.ts'
import type { ActorMesh, ActorMeshOptions } from './actor-mesh.ts'
import { meshOf } from './actor-stage.ts'
import { Ledger, WideLedger } from './ledger.ts'

/** Remembers the tag of each text that it has encrypted. */
class Watched extends Cipher {
  readonly tags: Buffer[] = []
  override encrypt(...given: Parameters<Cipher['encrypt']>): Uint8Array {
    const bytes = super.encrypt(...given)
    this.tags.push(Buffer.from(bytes.subarray(-16)))
    return bytes
  }
}

/** Has first arguments. */
class Worded extends Ledger {
  static readonly actorName = 'Ledger'
  readonly #word: string
  constructor(word = '') {
    super()
    this.#word = word
  }
  word(): string {
    return this.#word
  }
}

/** It is the head as long as it lives. */
const KEYLESS = peerId('peer-00')
const NEW = new Cipher(new Uint8Array(32).fill(2))

async function stage(options: ActorMeshOptions = {}) {
  const old = new Watched(new Uint8Array(32).fill(1))
  const keys = new Map<PeerId, readonly Cipher[]>([[KEYLESS, []]])
  const cipher = (id: PeerId) => keys.get(id) ?? old
  const at = await meshOf(5, { types: [Worded, WideLedger], cipher, ...options })
  const keyed = at.others(KEYLESS)
  /** Resolves with the error if the mesh refuses the peer. */
  const restart = async (id: PeerId, ...given: Cipher[]): Promise<Error | undefined> => {
    let refusal: Error | undefined
    at.mesh.onFatal = (_id, error) => {
      refusal = error
      at.mesh.kill(id)
    }
    keys.set(id, given)
    at.mesh.kill(id)
    at.mesh.begin(id).catch(() => {}) // ended while it starts
    await at.mesh.until(`${id} is back`, () => refusal !== undefined || isAdmitted(at, id))
    at.mesh.onFatal = undefined
    return refusal
  }
  const status = () => encryptionStatus(at.live.find(({ driver }) => driver.registry)!.driver.registry!)!
  const settled = () =>
    at.mesh.until(
      'the key has changed',
      () => status().keyId === NEW.keyId && status().stage === 'settled',
      180_000,
    )
  return { at, old, keyed, restart, status, settled }
}

const isAdmitted = (at: ActorMesh, id: PeerId): boolean => at.mesh.peers.get(id)?.driver.admitted === true

/** The peers whose disks have a text that this key has encrypted. */
function holding(at: ActorMesh, { tags }: Watched): PeerId[] {
  const bytesIn = (value: unknown): Uint8Array[] => {
    if (value instanceof Uint8Array) return [value]
    if (typeof value !== 'object' || value === null) return []
    return (value instanceof Map ? [...value.values()] : Object.values(value)).flatMap(bytesIn)
  }
  return at.ids.filter((id) => {
    const all = Buffer.concat(bytesIn(at.mesh.disks.get(id)!.image()))
    return tags.some((tag) => all.includes(tag))
  })
}

/** `KEY_CHANGE_SEEDS=100` tries more. */
const SEEDS = Number(process.env['KEY_CHANGE_SEEDS'] ?? 4)

test.each(Array.from({ length: SEEDS }, (_, index) => index + 1))(
  'the key changes while peers crash: no call is lost, and no disk keeps anything under the old key (seed %i)',
  async (seed) => {
    const { at, old, keyed, restart, status, settled } = await stage({ seed, idleMs: 2000 })
    const random = seededRandom(seed)
    const first = at.runtimes.get(keyed[0]!)!
    const resting = ['rest-0', 'rest-1', 'rest-2', 'rest-3']
    for (const name of resting) {
      await at.mesh.await(first.create(Worded, name, { init: [`word of ${name}`] }))
      for (const token of ['one', 'two', 'three']) await at.call(KEYLESS, name, 'add', token)
    }
    await at.mesh.await(first.kv.put('k', 'v'))
    expect(holding(at, old)).toEqual(expect.arrayContaining(keyed))

    // A peer without a key calls, and is spared. In odd seeds it is not the head, so that heads crash, too.
    const caller = seed % 2 === 0 ? KEYLESS : at.mesh.name(5)
    if (caller !== KEYLESS) await restart(caller)
    const busy = ['busy', 'wide-busy']
    const sent: string[] = []
    let isCalling = true
    const calls = (async () => {
      while (isCalling) {
        const token = `call ${sent.length}`
        sent.push(token)
        await Promise.all(busy.map((name) => at.send(caller, name, 'add', [token])))
        await new Promise<void>((resolve) => at.mesh.clock.set(150, resolve))
      }
    })()

    for (const id of keyed) {
      expect(status().keyId).toBe(old.keyId)
      expect(await restart(id, NEW, old)).toBeUndefined()
      // Until the last restart, actors get the time to settle and to become passive.
      if (id !== keyed.at(-1)) await at.mesh.clock.run(3000)
    }
    await at.mesh.until('the change has begun', () => status().stage === 'rewriting')
    let crashes = 0
    while (crashes < 4 && status().stage === 'rewriting') {
      await at.mesh.clock.run(random() * 40 * 4 ** crashes++)
      const victims = at.ids.filter((id) => id !== caller)
      const victim = victims[Math.floor(random() * victims.length)]!
      at.mesh.kill(victim, random() < 0.5)
      await at.mesh.clock.run(random() * 2000)
      await at.mesh.start(victim)
    }
    await settled()
    await at.mesh.clock.run(2000)
    expect(holding(at, old)).toEqual([])

    for (const id of keyed) expect(await restart(id, NEW)).toBeUndefined()
    isCalling = false
    await at.mesh.await(calls)
    for (const name of busy) expect(await at.tokens(caller, name)).toEqual(sent)
    for (const name of resting) {
      expect(await at.tokens(caller, name)).toEqual(['one', 'two', 'three'])
      expect(await at.call(caller, name, 'word')).toBe(`word of ${name}`)
    }
    const last = at.runtimes.get(keyed[0]!)!
    expect(await at.mesh.await(last.kv.get('k'))).toMatchObject({ value: 'v' })
    expect(status()).toEqual({ keyId: NEW.keyId, stage: 'settled', actorsLeft: 0, detail: '' })
  },
)

test('[key-change-needs-all]: the change waits for a peer that is away, and can be called off until then', async () => {
  const { at, old, keyed, restart, status } = await stage()
  const [away, ...others] = keyed as [PeerId, ...PeerId[]]
  await at.call(KEYLESS, 'a', 'add', 'kept')
  at.mesh.kill(away)
  for (const id of others) await restart(id, NEW, old)
  await at.mesh.clock.run(10_000)
  expect(status()).toMatchObject({
    keyId: old.keyId,
    stage: 'waiting',
    detail: expect.stringContaining(away),
  })
  await at.call(KEYLESS, 'a', 'add', 'meanwhile')
  for (const id of keyed) expect(await restart(id, old)).toBeUndefined()
  expect(status()).toMatchObject({ keyId: old.keyId, stage: 'settled' })
  expect(await at.tokens(KEYLESS, 'a')).toEqual(['kept', 'meanwhile'])
})

test('the change does not wait for a peer that was expelled', async () => {
  const { at, old, keyed, restart, settled } = await stage()
  const [peer, ...others] = keyed as [PeerId, ...PeerId[]]
  await at.place('a', peer, 'kept')
  at.mesh.kill(peer)
  for (const id of others) await restart(id, NEW, old)
  const expel = { kind: 'expel', peer, at: 0, secret: { id: 'next', n: 1 }, graceEndsAt: 0 } as const
  await at.mesh.await(at.mesh.peers.get(KEYLESS)!.driver.command(expel))
  await settled()
  for (const id of others) expect(await restart(id, NEW)).toBeUndefined()
  expect(await at.tokens(KEYLESS, 'a')).toEqual(['kept'])
})

test('[peer-has-all-keys], [old-key-until-retired]: an actor without an owner keeps the old key in use, and a peer that lacks a key is refused', async () => {
  class Picky extends Worded {
    static override readonly options = { ...Worded.options, labels: { gpu: 'yes' } }
  }
  let labels: Record<string, string> = { gpu: 'yes' }
  const { at, old, keyed, restart, status, settled } = await stage({
    types: [Picky],
    describe: () => ({ labels }),
  })
  const [one] = keyed as [PeerId]
  await at.call(one, 'a', 'add', 'kept')
  expect(await restart(one, NEW)).toMatchObject({ code: 'WRONG_KEY' })
  labels = {}
  for (const id of keyed) await restart(id, NEW, old)
  await at.mesh.clock.run(20_000)
  const detail = expect.stringContaining(`${at.entry('a')!.key} (has no owner)`)
  expect(status()).toEqual({ keyId: NEW.keyId, stage: 'rewriting', actorsLeft: 1, detail })
  labels = { gpu: 'yes' }
  expect((await restart(one, NEW))?.message).toContain(`still needs the old one (id ${old.keyId})`)
  expect((await restart(one, old))?.message).toContain(`another key (id ${NEW.keyId})`)
  await restart(one, NEW, old)
  await settled()
  expect(await restart(one, NEW)).toBeUndefined()
  expect(await at.tokens(KEYLESS, 'a')).toEqual(['kept'])
})

test('an actor whose creation crosses the change of the key is created with the new one', async () => {
  const { at, old, keyed, restart, status } = await stage()
  const [creator, ...others] = keyed as [PeerId, ...PeerId[]]
  for (const id of keyed.slice(0, -1)) await restart(id, NEW, old)
  at.mesh.freeze(creator)
  await restart(others.at(-1)!, NEW, old)
  await at.mesh.until('the change has begun', () => status().keyId === NEW.keyId)
  const created = at.runtimes.get(creator)!.create(Worded, 'a', { init: ['first'] })
  at.mesh.thaw(creator)
  await at.mesh.await(created)
  expect(await at.call(KEYLESS, 'a', 'word')).toBe('first')
  expect(holding(at, old)).toEqual([])
})
