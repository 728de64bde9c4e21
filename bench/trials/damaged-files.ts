// Damages one file of one replica of three, at the worst moment: the replica has acknowledged calls that only the host has
// besides, and the host returns last. Does that with each kind of file and each kind of damage.

import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { DAMAGES, type DamageKind, damageFile } from '../../testnet/disk/damage.ts'
import { createTestnet, type Testnet } from '../../testnet/testnet.ts'
import { answering, isWholeNow } from '../../testnet/view.ts'
import { type Outcome, sleep, type Trial } from './trial.ts'

const FILES = [
  'store/write-ahead',
  'store/logs/db/*.log',
  'store/logs/db/*.sst',
  'store/logs/db/*.blob',
  'store/logs/db/MANIFEST-*',
  'store/logs/db/CURRENT',
  'store/logs/db/OPTIONS-*',
  'store/logs/db/IDENTITY',
  'store/logs/CORESTORE',
  'store/hard-state',
  'store/hard-state.copy',
  'store/lengths',
  'store/place.info',
  'identity.key',
  'mesh.secret',
  'peer.info',
  'access.info',
  'listen.info',
]
const ACTOR = ['Ledger', 'a'] as const
/** The time that the two replicas have to recover the actor by themselves, rightly or wrongly. */
const WITHOUT_HOST_MS = 4000
const HEALING_MS = 60_000

/** Each meaning, with what shows it in the output of the damaged peer. */
const REMEDIES: readonly (readonly [string, RegExp])[] = [
  ['fetched', /COPY_DAMAGED|must come from other peers/],
  ['new disk', /COPIED|new disk/],
  ['repaired', /DISK_REPAIRED|(is|was) (damaged|missing)/],
]

export async function damagedFiles({ only, parallel, say, teardown }: Trial): Promise<Outcome> {
  const files = FILES.filter((file) => new RegExp(only).test(file))
  const table = new Map(files.map((file) => [file, new Map<DamageKind, string>()]))
  const cells = files.flatMap((file) => DAMAGES.map((damage) => ({ file, damage }))).values()
  let ok = true
  const lane = async (): Promise<void> => {
    let mesh: Mesh | undefined
    for (const { file, damage } of cells) {
      mesh ??= await Mesh.found(teardown)
      const outcome = await mesh.survive(file, damage).catch(async (error: unknown) => {
        ok = false
        say(String(error))
        await mesh?.end()
        mesh = undefined
        return 'FAILED'
      })
      table.get(file)?.set(damage, outcome)
      say(`${file}, ${damage}: ${outcome}`)
    }
    await mesh?.end()
  }
  await Promise.all(Array.from({ length: parallel }, lane))
  return { ok, ...Object.fromEntries([...table].map(([file, row]) => [file, Object.fromEntries(row)])) }
}

class Mesh {
  readonly #net: Testnet
  readonly #answered: string[] = []

  private constructor(net: Testnet) {
    this.#net = net
  }

  static async found(teardown: Trial['teardown']): Promise<Mesh> {
    const actors = new URL('./ledger.ts', import.meta.url).href
    // Only a peer that chooses its own port has a listen.info.
    const peer = () => ({ listen: ['127.0.0.1:0'] })
    const mesh = new Mesh(await createTestnet(3, { teardown, actors, peer }))
    await mesh.#add(0, 0)
    return mesh
  }

  end(): Promise<void> {
    return this.#net.close()
  }

  /** Returns what the damaged peer did. Throws if a call is lost, or if the mesh does not become whole by itself. */
  async survive(file: string, damage: DamageKind): Promise<string> {
    const net = this.#net
    await this.#healed()
    const host = await net.hostOf(...ACTOR)
    const [victim, late] = [(host + 1) % 3, (host + 2) % 3]
    if (/sst|blob/.test(file)) await this.#fillTable(host, victim)
    await this.#add(host, 140_000)
    net.freeze(late)
    await this.#add(host, file.endsWith('write-ahead') ? 100_000 : 400_000)
    await Promise.all([victim, host, late].map(net.kill))

    const { dir, logFile } = net.peer(victim)
    const logged = statSync(logFile).size
    damageFile(newest(dir, file) ?? fail(`there is no ${file}`), damage)
    const replicas = Promise.all([net.start(victim), net.start(late)])
    await Promise.race([replicas, sleep(WITHOUT_HOST_MS)])
    const early = await net.call(late, ...ACTOR, 'tokens', [], WITHOUT_HOST_MS).catch(() => undefined)
    if (early !== undefined) this.#compare(early)
    await Promise.all([replicas, net.start(host)])
    this.#compare(await net.call(victim, ...ACTOR, 'tokens', [], HEALING_MS))
    await this.#healed()
    const output = readFileSync(logFile).subarray(logged).toString()
    return REMEDIES.find(([, sign]) => sign.test(output))?.[0] ?? 'no effect'
  }

  async #add(through: number, bytes: number): Promise<void> {
    const token = String(this.#answered.length)
    await this.#net.call(through, ...ACTOR, 'add', [token, bytes])
    this.#answered.push(token)
  }

  /** Writes until the peer has a new table and a new file of blobs, which have blocks of the present journal. */
  async #fillTable(host: number, peer: number): Promise<void> {
    const table = () => newest(this.#net.peer(peer).dir, 'store/logs/db/*.sst')
    for (const before = table(); table() === before;) await this.#add(host, 800_000)
    await this.#healed()
  }

  #compare(held: unknown): void {
    if (String(held) !== String(this.#answered)) fail(`the actor has ${held} instead of ${this.#answered}`)
  }

  #healed() {
    return this.#net.waitUntil(
      'the mesh is whole, and no peer warns',
      (views) => isWholeNow(views) && answering(views).every(({ seen }) => seen.status.warnings.length === 0),
      HEALING_MS,
    )
  }
}

/** The file with the highest number in the place of `*`. */
function newest(dataDir: string, file: string): string | undefined {
  const pattern = new RegExp(`^${file.replace('*', '\\d+')}$`)
  const names = readdirSync(dataDir, { recursive: true, encoding: 'utf8' })
  const name = names
    .filter((each) => pattern.test(each))
    .sort()
    .at(-1)
  return name && join(dataDir, name)
}

function fail(why: string): never {
  throw new Error(why)
}
