// Which ways of putting an object in two places are refused, and which moves and constants are not. The random programs of
// draft.test.ts hold the same rule against a walk through the whole state.

import { expect, test } from 'vitest'
import { snapshot } from '../../api/snapshot.ts'
import { type Box, exactly, recorded } from './test-support/draft.ts'

const newGame = () => ({
  players: [{ bag: ['rope'] }, { bag: [] }, { bag: ['map'] }],
  byName: new Map<unknown, unknown>([['ada', { lives: 3 }]]),
  chosen: new Set<unknown>(),
  weights: new Float64Array(8),
  since: new Date(5),
  spare: { bag: ['rope'] } as unknown,
})
type Game = ReturnType<typeof newGame>
const NOTHING = Object.freeze({ bag: Object.freeze([]) })

test.each<[string, (game: Game) => unknown]>([
  ['state.spare is the same object as state.players[1]', (game) => (game.spare = game.players[1])],
  // The two are equal, so the call has no patch.
  ['state.spare is the same object as state.players[0]', (game) => (game.spare = game.players[0])],
  [
    'state.spare.bag is the same object as state.players[2].bag',
    (game) => (game.spare = { ...game.players[2] }),
  ],
  ['state.players[3] is the same object as state.players[0]', ({ players }) => players.push(players[0]!)],
  [
    'state.byName.get("bob") is the same object as state.byName.get("ada")',
    ({ byName }) => byName.set('bob', byName.get('ada')),
  ],
  ['is the same object as state.players[0]', ({ chosen, players }) => chosen.add(players[0])],
  ['is the same object as state.players[0]', ({ byName, players }) => byName.set(players[0], 1)],
  ['state.spare[1] is the same object as state.spare[0]', (game) => (game.spare = Array(3).fill([]))],
  [
    'state.spare[1] is the same object as state.spare[0]',
    (game) => (game.spare = Array(2).fill(Object.freeze({ bag: [] }))),
  ],
  ['state.spare shares its bytes with state.weights', (game) => (game.spare = game.weights.subarray(2, 4))],
  ['state.weights shares its bytes with state.spare', (game) => (game.spare = game.weights)],
])('[state-is-a-tree] %s (%#)', (message, change) => {
  expect(() => recorded(newGame(), change)).toThrow(message)
})

test.each<[string, (game: Game) => unknown]>([
  ['a move', (game) => (game.spare = game.players.shift())],
  ['a move out of an object that is dropped', (game) => (game.spare = game.players.pop()!.bag)],
  ['a swap', ({ players }) => ([players[0], players[2]] = [players[2]!, players[0]!])],
  ['a spread', (game) => (game.players = game.players.map((player) => ({ ...player })))],
  [
    'a second place that is given up',
    (game) => {
      game.spare = game.players[0]
      game.spare = null
    },
  ],
  ['a snapshot of shared objects', (game) => (game.spare = snapshot(Array(3).fill(game.players[0])))],
  ['a constant', (game) => (game.spare = [NOTHING, NOTHING])],
  ['a Date', (game) => (game.spare = { createdAt: game.since, updatedAt: game.since })],
  ['a shorter array', (game) => (game.weights = game.weights.subarray(4))],
  ['Buffers from one pool', (game) => (game.spare = [Buffer.from('a'), Buffer.from('b')])],
])('%s leaves a tree', (_, change) => {
  const plain = newGame()
  const { state } = recorded(plain, change)
  change(plain)
  expect(exactly(state as Box)).toBe(exactly(plain))
})

const withShape = <Leaf extends object>(leaf: Leaf): Leaf => Object.assign(leaf, { shape: [2, 3] })

test.each([0, 6, 100_000])(
  '[array-is-only-numbers] an array of %i numbers may have no property',
  (length) => {
    const newModel = () => ({ weights: new Float32Array(length), spare: undefined as unknown })
    type Model = ReturnType<typeof newModel>
    const changes: readonly ((model: Model) => unknown)[] = [
      ({ weights }) => withShape(weights),
      ({ weights }) => withShape(weights).fill(1, 0, 1),
      (model) => (model.weights = withShape(new Float32Array(length))),
      (model) => (model.spare = new Map([['bias', withShape(Buffer.alloc(length))]])),
    ]
    for (const change of changes)
      expect(() => recorded(newModel(), change)).toThrow(
        /^state\..* is a typed array with a property.* shape:/s,
      )
    recorded(newModel(), ({ weights }) => withShape(weights.subarray()).fill(Number.NaN))
  },
)

test('a stored Date may get no property', () => {
  expect(() => recorded(newGame(), ({ since }) => withShape(since))).toThrow(
    'state.since is a Date with a property shape',
  )
})
