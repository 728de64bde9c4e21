import { expect, test } from 'vitest'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { describeType } from './type-info.ts'

function described(options: ActorOptions) {
  class Trainer extends Actor<object> {
    static readonly options = options
    override state = {}
  }
  return describeType(Trainer).options
}

test('the placement options of a type go into the registry unchanged, and a type without any adds nothing', () => {
  const placement = {
    resources: { gpu: 1, slots: 0.125 },
    owner: 'head',
  } as const
  expect(described({ ...placement, labels: { zone: 'b' } })).toMatchObject({
    placement,
    labels: { zone: 'b' },
  })
  expect(described({ labels: { zone: 'b' } })).not.toHaveProperty('placement')
})

test.each<[keyof ActorOptions, unknown]>([
  ['resources', { gpu: -1 }],
  ['resources', { gpu: 0.0001 }],
  ['resources', { gpu: Number.NaN }],
  ['resources', { gpu: '1' }],
  ['resources', ['gpu']],
  ['resources', 1],
  ['resources', { gpu: 1e13 }],
  ['labels', { disk: '\ud83d' }],
  ['labels', JSON.parse('{"__proto__":"ssd"}')],
  ['labels', { disk: 1 }],
  ['resources', { '\ude00': 1 }],
  ['owner', 'atlas'],
])('%s: %j is refused, with the class and the option', (option, value) => {
  const options = { [option]: value } as ActorOptions
  expect(() => described(options)).toThrow(expect.objectContaining({ name: 'MeshError', code: 'BAD_INPUT' }))
  expect(() => described(options)).toThrow(`Trainer.options.${option} is `)
})

test('an unknown option is refused, with those that exist', () => {
  expect(() => described({ zone: 'b' } as ActorOptions)).toThrow(
    /^Trainer.options.zone does not exist.* labels, /,
  )
})

test.each<[unknown, RegExp]>([
  [':', /must name the separator/],
  [null, /must name the separator/],
  [(name: string) => name, /cannot be a function/],
  [{ before: '' }, /1 to 8 characters/],
  [{ before: /:/ }, /must name the separator/],
  [{ before: '\ud83d' }, /must name the separator/],
  [{ before: ':', after: '/' }, /must name the separator/],
])('the placementKey %o is refused with advice', (placementKey, advice) => {
  expect(() => described({ placementKey } as ActorOptions)).toThrow(advice)
})

test.each<ActorOptions>([
  { resources: { gpu: 1 } },
  { owner: 'head' },
  { isolation: { worker: import.meta.url } },
])('a placementKey beside %o is refused', (rival) => {
  expect(() => described({ ...rival, placementKey: { before: ':' } })).toThrow(/both decide where/)
})
