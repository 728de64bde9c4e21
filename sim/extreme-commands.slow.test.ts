// Commands of every kind, with extreme values in every field. Whatever the registry takes, it stays usable.

import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { actorKey, isHashed, logKey, typeOfActor } from '../mesh/ids.ts'
import { applyIssued } from '../mesh/registry/apply.ts'
import { BlockReader, snapshotBlocks } from '../mesh/registry/blocks.ts'
import { journalsToEnd } from '../mesh/registry/recover.ts'
import { emptyRegistry, encodeRegistry, type RegistryTable } from '../mesh/registry/state.ts'
import { MAX_COMMAND_BYTES, sizeOrRefusal } from '../mesh/registry/storable.ts'
import type { Command, CommandResult, IssuedCommand } from '../mesh/registry/types.ts'
import { decodeMeshMessage, registryCodec } from '../node/net/transport/codec.ts'
import { commands as readers } from '../node/net/transport/schemas.ts'
import { boot, commands, log, peer } from '../node/net/transport/test-support/samples.ts'
import { meshOf } from './actor-stage.ts'
import { extremesOf, LONG } from './extremes.ts'

const MOST = Number.MAX_SAFE_INTEGER
const BYTES = [new Uint8Array(), new Uint8Array(MAX_COMMAND_BYTES)]

const options = { class: { replicas: 3 }, labels: {} }
const replicas = [{ peer, store: 's' }]
const opening = (journal: string) => ({ kind: 'open', journal, boot, class: options.class, replicas })
const use = (actor: string) => ({ kind: 'shard', actor, owner: boot })
const capability = (layout: string) => ({
  layout,
  options,
  version: 0,
  methods: ['m'],
  creates: ['m'],
})
const entry = {
  ...replicas[0],
  boot,
  name: 'n',
  addresses: [],
  labels: {},
  types: [],
  capabilities: { A: capability('dedicated'), B: capability('hashed') },
  canHost: true,
  canKeep: true,
}
/** They make what the samples speak of. */
const BEGINNING = [
  { kind: 'admit', entry, previous: [] },
  ...commands.filter(({ kind }) => kind === 'invite' || kind === 'redeem'),
  opening(log),
  use('A/b'),
  use('B/c'),
]
const USUAL = [...commands, BEGINNING[0], opening('cd'.repeat(32)), use('A/d')]
const EXTREME = USUAL.flatMap((usual) => extremesOf(usual, BYTES))

function staysUsableAfter(given: readonly unknown[]): void {
  const table = emptyRegistry(logKey(log))
  let n = 0
  /** As the head does it, through a block. */
  const issue = (command: unknown, by = boot): CommandResult => {
    const issued = { boot: by, n: ++n, lowWaterMark: n, command } as IssuedCommand
    const size = sizeOrRefusal(registryCodec, issued)
    const result =
      typeof size === 'number'
        ? applyIssued(table, registryCodec.decode(registryCodec.encode(issued)) as IssuedCommand)
        : size
    expect(decodeMeshMessage({ kind: 'done', n, boot, result, log, term: 0, position: 0 })).toBeDefined()
    return result
  }
  const works = (command: unknown): void => expect(issue(command, `${peer}/head`)).toEqual({ ok: true })
  for (const command of BEGINNING) works(command)
  for (const command of given) issue(command)

  const [block] = snapshotBlocks(table, registryCodec)
  const read = new BlockReader(registryCodec).next(block!) as { table: RegistryTable }
  expect(encodeRegistry(read.table)).toEqual(encodeRegistry(table))
  for (const { at } of [...table.reports, ...table.access.expelled])
    expect(new Date(at).getTime()).not.toBeNaN()

  // Every boot can be recovered, every dedicated shard dropped and used again, and every shard placed.
  for (const lost of [...table.boots.values()]) {
    const journals = Object.fromEntries(
      journalsToEnd(table, lost).map(({ key }) => [key, { length: 1, hash: '' }]),
    )
    works({ kind: 'recover', boot: lost.boot, journals, cause: '', at: 1, owners: {} })
  }
  for (const { key: shard, epoch, census } of [...table.shards.values()]) {
    expect(Math.abs(census?.count ?? 0)).toBeLessThan(MOST / 2)
    if (!isHashed(shard)) works({ kind: 'occupy', shard, epoch, by: 'nothing' })
    works(use(isHashed(shard) ? actorKey(typeOfActor(shard), `new-${n}`) : shard))
  }
  for (const { key: shard, epoch } of [...table.shards.values()]) {
    works({ kind: 'assign', shards: [{ shard, epoch, owner: boot }] })
    expect(epoch).toBeLessThan(2 ** 32)
  }
  const next = `${peer}/next`
  works({ kind: 'admit', entry: { ...entry, boot: next, store: 'next' }, previous: [] })
  works({ ...opening('ef'.repeat(32)), boot: next })
  for (const [at, { peer: other }] of table.access.members.entries())
    if (other !== peer) works({ kind: 'expel', peer: other, at, key: String(at).padEnd(43, 'k') })
  works({ kind: 'rotate', key: 'z'.repeat(43) })
}

test.each(Object.keys(readers))('[append-only-valid-commands]: each field of %s', (kind) => {
  const samples = USUAL.filter((command) => command!.kind === kind)
  expect(samples).not.toEqual([])
  for (const command of samples.flatMap((usual) => extremesOf(usual, BYTES))) staysUsableAfter([command])
})

test('[append-only-valid-commands]: sequences of usual and extreme commands', async () => {
  const storable = EXTREME.filter(
    (command) => !registryCodec.whyUnreadable({ boot, n: 1, lowWaterMark: 1, command }),
  )
  const command = fc.oneof(fc.constantFrom<unknown>(...USUAL), fc.constantFrom(...storable))
  await fc.assert(fc.property(fc.array(command, { maxLength: 40, size: 'max' }), staysUsableAfter), {
    numRuns: 200,
  })
})

test('[append-only-valid-commands]: each peer gets a refusal, and the head does not rely on their checks', async () => {
  const at = await meshOf(3)
  const command: Command = { kind: 'shard', actor: `Ledger/${LONG.repeat(129)}` as never, owner: null }
  for (const { driver } of at.live)
    expect(await at.mesh.await(driver.command(command))).toMatchObject({
      why: 'not-storable',
      detail: expect.stringContaining('actor'),
    })
  const { driver: head } = at.live.find(({ driver }) => driver.isHead)!
  head.message(head.self, head.boot, {
    kind: 'cmd',
    issued: { boot: head.boot, n: 999, lowWaterMark: 1, command },
  })
  expect(await at.mesh.await(head.command({ kind: 'noop' }))).toEqual({ ok: true })
  expect(at.registry().shards.size).toBe(0)
})

test('[command-fits-block]: large commands get a block each, and one that fits into none is refused', async () => {
  const at = await meshOf(1)
  const { driver } = at.live[0]!
  const notice = { actor: at.key('a'), epoch: 1, status: 'failing', text: 'x'.repeat(4096) }
  /** Of 8 MB times `count`. */
  const large = (count: number): Command => ({
    kind: 'notice',
    boot: driver.boot,
    notices: Array(2000 * count).fill(notice),
  })
  const results = [0, 1, 1, 2].map((count) => driver.command(large(count)).then(({ ok }) => ok, String))
  expect(await at.mesh.await(Promise.all(results))).toEqual([true, true, true, false])
})
