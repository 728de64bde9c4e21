// The registry of release 0.1.0 beside the present one: both apply the same log.

import fc from 'fast-check'
import { expect, test } from 'vitest'
import { FEATURES, featureOf } from '../../mesh/features.ts'
import { actorKey, bootId, logKey, peerId, storeId } from '../../mesh/ids.ts'
import { applyIssued } from '../../mesh/registry/apply.ts'
import { journalsToEnd } from '../../mesh/registry/recover.ts'
import { emptyRegistry, encodeRegistry, type RegistryTable } from '../../mesh/registry/state.ts'
import type { Command } from '../../mesh/registry/types.ts'
import { messageForOld } from '../../node/driver/older-peers.ts'
import { commands, messages } from '../../node/transport/schemas.ts'
import { insideOf } from './app.ts'
import { comparable } from './tables.testing.ts'

const old = {
  ...(await insideOf('0.1.0', 'mesh/registry/apply')),
  ...(await insideOf('0.1.0', 'mesh/registry/state')),
  ...(await insideOf('0.1.0', 'node/transport/schemas')),
}

const NAMES = ['old', 'a', 'b'] as const
const choice = fc.record({
  peer: fc.constantFrom(...NAMES),
  other: fc.constantFrom(...NAMES),
  name: fc.constantFrom('x', 'y'),
  flag: fc.boolean(),
  version: fc.nat(2),
})
type Choice = typeof choice extends fc.Arbitrary<infer Value> ? Value : never
const plain = { level: 'replicated', keepers: 3 } as const

/** Commands that make sense in this table, all by the home of an actor, with everything that the present release adds. */
function possible(table: RegistryTable, n: number, { peer: name, other, flag, version, ...chosen }: Choice) {
  const bootOf = (of: string) => table.peers.get(peerId(of))?.boot ?? bootId(peerId(of), '0')
  const actor = actorKey('Counter', chosen.name)
  const { epoch = 0, incarnation = 0, home = null } = table.actors.get(actor) ?? {}
  const [peer, store, next] = [peerId(name), storeId(name), bootOf(other)]
  const boot = home ?? bootOf(name)
  const journal = [...table.journals.values()].findLast((each) => each.boot === boot)?.key ?? logKey('none')
  const release =
    name === 'old' ? {} : { features: FEATURES, abilities: { Counter: { version, methods: [] } } }
  const described = {
    peer,
    name,
    store,
    addresses: [],
    labels: {},
    types: ['Counter'],
    canHost: true,
    canKeep: true,
  }
  const entry = { ...described, boot: bootId(peer, String(n)), ...release }
  const options = { maxRestarts: -1, class: plain, labels: {} }
  const own = table.boots.get(boot)
  const ends = (own ? journalsToEnd(table, own) : []).map(({ key }) => [key, { length: n, hash: '' }])
  const actors = [{ actor, epoch }]
  const works = [{ actor, epoch, method: 'add', args: '' }]
  const all = {
    admit: { entry, previous: [bootOf(name)] },
    open: { journal: logKey(`log-${n}`), boot, class: plain, keepers: [{ peer, store }] },
    create: { again: true, actor, options, init: new Uint8Array(), home: next },
    assign: { actors: [{ actor, epoch, home: next }] },
    move: { actor, epoch },
    trim: { journal, boot, actors },
    close: { journal, length: n },
    released: {
      boot,
      journal,
      length: n,
      actors: [{ actor, epoch, home: next, version, ...(flag && { keepsPast: true }) }],
    },
    recover: {
      boot,
      journals: Object.fromEntries(ends),
      cause: '',
      at: n,
      homes: { [actor]: next },
      ...(flag && { hostLives: true }),
    },
    retire: { journals: [...table.journals.keys()].slice(0, 1) },
    failed: { actor, epoch, cause: 'no', again: true, counts: flag, unfit: true },
    started: { boot, steady: flag, actors },
    kill: { actor, incarnation, epoch, restart: flag },
    stop: { actor, incarnation },
    delete: { actor, incarnation },
    migrating: { boot, version, actors },
    trying: { boot, works },
    tried: { boot, works },
    use: { feature: 'kept-history' },
  } satisfies { [Kind in Command['kind']]?: Omit<Command & { kind: Kind }, 'kind'> }
  return { boot, all }
}
type Kind = keyof ReturnType<typeof possible>['all']

test('apply A10: until a feature counts as used, both releases compute the same table', () => {
  const base = { other: 'a', name: 'x', flag: false, version: 1 } as const
  const kinds = Object.keys(possible(emptyRegistry(logKey('mesh')), 0, { ...base, peer: 'a' }).all) as Kind[]
  const beginning: [Kind, Choice][] = [
    ...NAMES.map((peer): [Kind, Choice] => ['admit', { ...base, peer }]),
    ['create', { ...base, peer: 'a' }],
    ['open', { ...base, peer: 'a' }],
  ]
  const steps = fc.array(fc.tuple(fc.constantFrom(...kinds, 'move', 'open'), choice), {
    minLength: 30,
    maxLength: 40,
  })
  let used = 0
  fc.assert(
    fc.property(steps, (rest) => {
      const [ours, theirs] = [emptyRegistry(logKey('mesh')), old.emptyRegistry('mesh')]
      for (const [n, [kind, chosen]] of [...beginning, ...rest].entries()) {
        const { boot, all } = possible(ours, n, chosen)
        const command = { kind, ...all[kind] } as Command
        const issued = { boot: command.kind === 'admit' ? command.entry.boot : boot, n, floor: n, command }
        const result = applyIssued(ours, issued)
        if (ours.usedFeatures.length > 0) {
          used++
          expect(ours.boots.get(ours.peers.get(peerId('old'))!.boot)?.status).toBe('dead')
          return
        }
        const same = old.applyIssued(theirs, issued) ?? result // it skips commands that it does not know
        const text = (table: object, answer: unknown) =>
          JSON.stringify(comparable({ ...table, issued: answer }))
        expect(text(encodeRegistry(ours) as object, result)).toBe(text(old.encodeRegistry(theirs), same))
      }
    }),
    { numRuns: 200, seed: 1, endOnFailure: true },
  )
  expect(used).toBeGreaterThan(5)
})

interface Union {
  readonly options: readonly { readonly shape: { readonly kind: { readonly value: string } } }[]
}
const kindsIn = ({ options }: Union): readonly string[] => options.map(({ shape }) => shape.kind.value)

test('every command that 0.1.0 lacks needs a feature, and every such message is left out', () => {
  const cmd = old.meshMessage.options[kindsIn(old.meshMessage).indexOf('cmd')]
  const known = kindsIn(cmd.shape.issued.shape.command)
  for (const kind of Object.keys(commands))
    expect(featureOf({ kind, feature: 'any' } as Command) !== undefined, kind).toBe(!known.includes(kind))
  for (const kind of Object.keys(messages).filter((kind) => !kindsIn(old.meshMessage).includes(kind)))
    expect(messageForOld({ kind } as never), kind).toBeUndefined()
})
