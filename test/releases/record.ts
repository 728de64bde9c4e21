// Writes the fixtures of release 0.1.0, by running it: node test/releases/record.ts

import { execFileSync } from 'node:child_process'
import { globSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pino } from 'pino'
import type { MeshNode, NodeOptions } from '../../node/index.ts'
import { classesOf, exercise, insideOf, load, VALUE } from './app.ts'

const RELEASE = '0.1.0'
const release = await load(RELEASE)
const { FramedStream } = await insideOf(RELEASE, 'node/transport/framed-stream')
const { decodePlain } = await insideOf(RELEASE, 'node/transport/codec')
const { Follower } = await insideOf(RELEASE, 'mesh/registry/follower')
const { encodeRegistry } = await insideOf(RELEASE, 'mesh/registry/state')
const { encode } = await insideOf(RELEASE, 'checkpoint/codec')

Error.stackTraceLimit = 0 // stacks have paths of the machine
const directory = mkdtempSync(join(tmpdir(), 'record-'))
const fixture = (name: string): string => join(import.meta.dirname, RELEASE, name)
const save = (name: string, value: unknown): void =>
  writeFileSync(fixture(name), `${JSON.stringify(value, null, 2)}\n`)
const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')
const start = (name: string, options: Partial<NodeOptions> = {}): Promise<MeshNode> =>
  release.createNode({
    dataDir: join(directory, name),
    name,
    actors: Object.values(classesOf(release)),
    logger: pino({ level: 'silent' }),
    ...options,
  })

async function work(node: MeshNode, name: string): Promise<void> {
  await exercise(node, name, `copy-of-${name}`)
  for (const id of ['first', 'second']) await node.call('Ledger', name, 'add', [id])
}

const alone = await start('data')
await work(alone, 'old')
await alone.call('Box', 'old', 'ringIn', [3000]) // after the end
await alone.call('Box', 'old', 'put', [VALUE])
await sleep(500) // for the sends
await alone.close()
// These are rocksdb's texts for people, with paths of the machine.
for (const file of globSync(join(directory, 'data/**/{LOG,LOG.old*}'))) rmSync(file)
const owner = ['--owner=0', '--group=0', '--numeric-owner']
execFileSync('tar', [...owner, '-czf', fixture('data-directory.tgz'), '-C', directory, 'data'])

/** The first frame of each kind. */
const frames = new Map<string, { lane: number; bytes: string }>()
const { send } = FramedStream.prototype
FramedStream.prototype.send = function (lane: number, payload: Uint8Array) {
  if (lane !== 1) {
    const value = lane === 0 ? JSON.parse(Buffer.from(payload).toString()) : decodePlain(payload).value
    const { kind, issued, service, body = {} } = value
    const words = [kind, issued?.command.kind, service, body.t, body.q, body.a, body.answer?.kind]
    const name = [...words, body.method?.match(/^#.*/)].filter(Boolean).join(' ')
    if (!frames.has(name)) frames.set(name, { lane, bytes: base64(payload) })
  }
  return send.call(this, lane, payload)
}

/** Of each term: the blocks, and the table after them. */
const terms: { blocks: string[]; table: string }[] = []
const { apply } = Follower.prototype
Follower.prototype.apply = function (block: Uint8Array) {
  const applied = apply.call(this, block)
  if (this.applied > (terms[this.term]?.blocks.length ?? 0))
    terms[this.term] = { blocks: this.blocks.map(base64), table: base64(encode(encodeRegistry(this.state))) }
  return applied
}

const nodes = [await start('a')]
const invite = await nodes[0]!.invite()
for (const name of ['b', 'c', 'd', 'e']) nodes.push(await start(name, { invite }))
const [last] = nodes.splice(-1)
for (const node of nodes) await work(node, node.name)
for (const node of [...nodes, last!]) await exercise(node, 'a', 'copy')
await last!.killActor('Box', 'a')
await last!.stopActor('Box', 'b')
const readAll = () => Promise.all(['a', 'b', 'c', 'd'].map((name) => last!.call('Ledger', name, 'all', [])))
await nodes.shift()!.close()
await readAll()
await sleep(6000) // for new copies, and until the restarts count as steady
for (const node of nodes) await node.leave().then(readAll)
await last!.close()
save('frames.json', Object.fromEntries([...frames].sort()))
save('registry.json', terms.filter(Boolean))
rmSync(directory, { recursive: true })
