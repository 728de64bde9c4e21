// Explores every order of events, of any length, against a small model of the log, the mailbox and the object.

import { expect, test } from 'vitest'
import { ASLEEP, type Life, type LifeEvent, type LifePhase, type LifeSituation, next } from './life.ts'

interface World {
  readonly life: Life
  readonly log: LifeSituation['log']
  readonly isSaved: boolean
  readonly hasObject: boolean
  /** What waits in the mailbox. A `write` may create the actor. */
  readonly call: 'none' | 'read' | 'write'
  readonly adminCall: 'none' | 'restart' | 'delete' | 'restore'
  /** An alarm is due, and no object has heard of it. */
  readonly owesAlarm: boolean
  readonly owesCopy: boolean
  readonly isCopying: boolean
}

type Move = readonly [LifeEvent, Partial<World>?]

function situationOf({ log, isSaved, call, adminCall }: World): LifeSituation {
  const needsNoObject = log === 'halted' || (log === 'absent' && call === 'read')
  const mailbox =
    adminCall !== 'none' ? 'admin' : call === 'none' ? 'empty' : needsNoObject ? 'answer' : 'call'
  return { log, isSaved, mailbox }
}

/** How the task of the phase can end, the usual way first. */
function endsOfTask({ life, log, adminCall }: World): readonly Move[] {
  const written = (now: World['log']): Partial<World> => ({ log: now, isSaved: false })
  const administered =
    adminCall === 'restore' ? 'actor' : log === 'absent' ? log : adminCall === 'delete' ? 'deleted' : 'actor'
  const ends: Partial<Record<LifePhase, readonly Move[]>> = {
    loading: [['done']],
    answering: [['done', { call: 'none' }]],
    administering: [['done', log === 'deleted' ? {} : { ...written(administered), adminCall: 'none' }]],
    starting: [
      ['done', { ...written(log === 'absent' ? 'provisional' : log), hasObject: true }],
      ['done', { ...written('deleted'), hasObject: true }],
      ['failed'],
      ['unneeded', { call: 'none' }],
    ],
    pausing: [['done'], ...(log === 'actor' ? [['done', written('halted')] as const] : [])],
    stopping: [['done', { hasObject: false }], ['failed']],
    ending: [['done', { log: 'absent', isSaved: true }]],
    saving: [['done', log === 'provisional' ? written('deleted') : { isSaved: true }]],
    'handing over': [['done']],
    broken: [['admin', { adminCall: 'restart' }]],
  }
  return ends[life.phase] ?? []
}

const progressOf = (world: World): readonly Move[] => [
  ...endsOfTask(world),
  ...(world.isCopying ? [['copied', { isCopying: false, owesCopy: false }] as const] : []),
]

function movesOf(world: World): readonly Move[] {
  const ofObject: readonly Move[] = [['deleted', { log: 'deleted' }], ['failed'], ['call', { log: 'actor' }]]
  return [
    ...progressOf(world),
    ...(world.life.phase === 'serving' ? ofObject : []),
    ['call', { call: 'read' }],
    ['call', { call: 'write' }],
    ['due', { owesAlarm: true }],
    ['copy', { owesCopy: true }],
    ...(['restart', 'delete', 'restore'] as const).flatMap((adminCall): readonly Move[] => [
      ['admin', { adminCall }],
      ['kill', { adminCall }],
    ]),
    ...(world.life.phase === 'loading' && world.isSaved ? [['unneeded'] as const] : []),
    ['passivate'],
    ['requeue'],
    ['leave'],
    ['hurry'],
    ['evict'],
    ['broke'],
  ]
}

function after(before: World, [event, change]: Move): World {
  const world = { ...before, ...change }
  const { life, effects } = next(world.life, event, situationOf(world))
  const holds = (condition: boolean, rule: string): void => {
    if (!condition) throw new Error(`${rule}: ${event} leads from ${JSON.stringify(before)} to ${life.phase}`)
  }
  const { phase } = life
  world.life = life
  if (effects.includes('kill')) world.hasObject = false
  if (effects.includes('dismiss')) world.owesCopy = false
  if (effects.includes('redirect')) Object.assign(world, { call: 'none', adminCall: 'none', owesCopy: false })
  if (effects.includes('copy')) {
    holds(
      !world.isCopying && phase !== 'loading' && !life.isLeaving,
      'one copy at a time, of a loaded log that stays',
    )
    world.isCopying = true
  }
  if (phase === 'serving') world.call = 'none'
  if (phase === 'serving' || life.isLeaving || world.log !== 'actor') world.owesAlarm = false

  const isEmpty = world.call === 'none' && world.adminCall === 'none'
  const mayCreate = world.log === 'absent' && (phase === 'starting' || phase === 'administering')
  holds(phase === before.life.phase || effects.includes('enter'), 'each phase begins its task')
  holds(world.hasObject === (phase === 'serving' || phase === 'stopping'), '[one-object]')
  holds(
    phase !== 'serving' || world.log === 'actor' || world.log === 'provisional',
    'only a living actor serves',
  )
  holds(
    phase !== 'starting' || (world.log !== 'halted' && world.log !== 'deleted'),
    'only a living actor starts',
  )
  holds(!before.life.isLeaving || life.isLeaving, 'nobody returns')
  holds(
    !life.isLeaving || phase === 'stopping' || (isEmpty && ['handing over', 'handed over'].includes(phase)),
    '[nothing-after-hand-over]',
  )
  holds(!life.isLeaving || !world.owesCopy, 'no copy waits for a leaving actor')
  holds(
    phase !== 'stopping' || effects.includes('redirect') === (life.isLeaving && event === 'hurry'),
    '[mailbox-outlasts-drain]',
  )
  holds(
    phase !== 'asleep' || (isEmpty && world.isSaved && !world.owesCopy && !world.owesAlarm),
    '[sleep-only-saved]',
  )
  holds(!(mayCreate && world.isCopying), '[tombstone-before-next-life]')
  return world
}

function explore(): readonly World[] {
  const nothing = {
    hasObject: false,
    owesAlarm: false,
    owesCopy: false,
    isCopying: false,
    call: 'none',
    adminCall: 'none',
  } as const
  const worlds = new Map<string, World>()
  const add = (world: World): unknown => worlds.set(JSON.stringify(world), world)
  for (const log of ['absent', 'provisional', 'actor', 'halted', 'deleted'] as const)
    add({ life: ASLEEP, log, isSaved: true, ...nothing })
  // A Map also iterates over what is added meanwhile.
  for (const world of worlds.values()) for (const move of movesOf(world)) add(after(world, move))
  return [...worlds.values()]
}

test('no order of events breaks a rule of the life, and every phase is reached', () => {
  expect(new Set(explore().map(({ life }) => life.phase)).size).toBe(14)
})

test('after any order of events, the tasks come to rest with every call, admin call, alarm and copy served', () => {
  const unserved = explore().filter((first) => {
    let world = first
    for (let steps = 0; steps < 20 && progressOf(world).length > 0; steps++)
      world = after(world, progressOf(world)[0]!)
    const { call, adminCall, owesAlarm, owesCopy, life } = world
    const isStuck = progressOf(world).length > 0 || life.isLeaving !== (life.phase === 'handed over')
    return isStuck || call !== 'none' || adminCall !== 'none' || owesAlarm || owesCopy
  })
  expect(unserved.slice(0, 3)).toEqual([])
})

test('[copy-without-object] a copy does not wait for a start that hangs or fails', () => {
  const situation = { log: 'actor', mailbox: 'call', isSaved: true } as const
  for (const phase of ['starting', 'pausing'] as const)
    expect(next({ ...ASLEEP, phase }, 'copy', situation).effects, phase).toEqual(['copy'])
})
