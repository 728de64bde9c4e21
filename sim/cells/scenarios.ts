// The places in which Ada's debt can be stored. Each scenario stores it in one of them, and nowhere else.

import type { AnyRef } from '../../node/api/actor.ts'
import type { PoolJob } from '../../node/api/pools.ts'
import type { Action } from '../../node/kernel/type/stored-kind.ts'
import type { KindName } from '../../node/stored-kinds.ts'
import { ADA, DEBT, type DebtorType } from './app.ts'
import { CLIENT, type Site } from './site.ts'

/** What a scenario can reach, through the release that runs at present. */
export interface Debt {
  readonly site: Site
  readonly type: string
  /** The debt in the unit of that release. */
  readonly amount: number
  readonly ada: AnyRef
  readonly job: () => PoolJob
  readonly submit: () => Promise<unknown>
  /** Pays an amount that the app has got from the mesh. */
  readonly pay: (amount: unknown) => Promise<unknown>
}

/** What the app does to get the debt paid, once the bank is open. */
export type Collect = (debt: Debt) => Promise<unknown>

/**
 * What has become of a debt:
 *
 * - `paid`: the bank has got the right amount once, without an operator.
 * - `retried`: the same, but only by the retry of a dead letter.
 * - `stub`: the bank has got nothing, and a dead letter without arguments says so.
 * - `refused`: the bank has got nothing, and the app an error.
 * - `counted`: the bank has got nothing, and an export has said that it leaves something behind.
 * - `doubled`: the app's retry has run again, so the bank has got twice the amount.
 * - `gone`: the bank has got nothing, and nobody was told.
 */
export type Ending = 'paid' | 'retried' | 'stub' | 'refused' | 'counted' | 'doubled' | 'gone'

export interface Scenario extends DebtorType {
  readonly kind: KindName | 'state'
  /** Resolves with a `Collect`, if that needs something which `store` has made. */
  readonly store: (debt: Debt) => Promise<unknown>
  readonly collect?: Collect
  /** The last release of actor-mesh does not store this. */
  readonly isNew?: true
  /** The ending if nothing happens. Default: `paid`. */
  readonly usually?: Ending
  /** The endings that follow from a note in the table of stored kinds, and not from its one word. */
  readonly byNotes?: Partial<Record<Action, Ending>>
  /** Ada's deletion waits for the debt, so that command and her restore fail with CALL_TIMEOUT. */
  readonly delaysDeletion?: true
}

const sendToAda = ({ ada, amount }: Debt) => ada.send['payIfOpen']!(amount)
const owesOnce = ({ ada }: Debt) => ada.with({ idempotencyKey: 'order' })['owe']!()
const ANSWER = { kind: 'answers', byNotes: { export: 'counted' } } as const
const LETTER = { kind: 'deadLetters', givesUp: true, usually: 'retried' } as const
const POOL = {
  kind: 'poolJobs',
  isWorker: true,
  store: ({ submit }: Debt) => submit(),
  collect: payResults,
} as const

/** An input has failed if the bank was closed, or if a forced deletion has ended its worker. */
async function payResults({ job, pay }: Debt): Promise<void> {
  await job().retry()
  for await (const { value } of job().results()) await pay(value)
}

/** By the name of its type. */
export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  State: { kind: 'state', store: ({ ada }) => ada['owe']!(), collect: ({ ada }) => ada['payOwed']!() },
  Arguments: {
    kind: 'constructorArguments',
    store: ({ site, type, amount }) => site.node.actor(type, ADA, amount)['change']!(),
    collect: ({ ada }) => ada['payFee']!(),
  },
  Reference: {
    kind: 'references',
    store: ({ ada }) => ada['choosePartner']!(),
    collect: ({ ada }) => ada['askPartner']!(),
  },
  Alarm: { kind: 'alarms', store: ({ ada }) => ada['payLater']!() },
  SendFromAda: {
    kind: 'sends',
    store: ({ ada }) => ada['askBob']!(),
    delaysDeletion: true,
  },
  SendToAda: { kind: 'sends', store: sendToAda, byNotes: { deletion: 'stub' } },
  Checkpoint: { kind: 'calls', store: ({ ada }) => ada.send['payInRounds']!() },
  OnceRunning: { ...ANSWER, store: ({ ada }) => ada.send['payQuote']!() },
  OnceThrown: { ...ANSWER, isNew: true, store: ({ ada }) => ada.send['payQuoteIfOpen']!() },
  OnceInStep: {
    kind: 'answers',
    store: ({ ada }) => ada['begin']!('_ask'),
    byNotes: { ...ANSWER.byNotes, restoreDeleted: 'retried' },
  },
  KeyedResult: {
    kind: 'keyedResults',
    store: owesOnce,
    collect: async (debt) => debt.pay(await owesOnce(debt)),
    byNotes: { export: 'doubled' },
  },
  Vote: {
    kind: 'votes',
    isApart: true,
    store: ({ site, type }) => {
      site.holdsOutcomes = true
      return site.node.actor('Teller', type).send['sell']!(type)
    },
    // The transaction sets an alarm.
    byNotes: { deletion: 'gone', export: 'counted' },
  },
  LetterOfSend: { ...LETTER, store: sendToAda },
  LetterFromAda: {
    ...LETTER,
    store: ({ ada }) => ada['askBob']!(),
    byNotes: { deletion: 'stub', restoreDeleted: 'stub' },
  },
  LetterOfAlarm: { ...LETTER, store: ({ ada }) => ada['paySoon']!() },
  LetterOfWorkflow: { ...LETTER, store: ({ ada }) => ada['begin']!('_fail'), byNotes: { deletion: 'stub' } },
  // Here the debt must never be paid: the send is for an earlier Ada.
  DeletionStamp: {
    kind: 'deletionStamps',
    isNew: true,
    usually: 'stub',
    byNotes: { export: 'counted' },
    store: async (debt) => {
      await sendToAda(debt)
      await debt.site.time.sleep(500)
      await debt.site.node.deleteActor(debt.type, ADA)
      await debt.ada['change']!()
    },
  },
  Workflow: { kind: 'workflows', store: ({ ada }) => ada['begin']!('_sleep') },
  Connection: {
    kind: 'connections',
    store: async ({ site, type }) => {
      const socket = site.process(CLIENT).node.actor(type, ADA).connect()
      await socket.opened
      return async () => socket.close()
    },
    byNotes: { deletion: 'gone' },
  },
  PoolInput: POOL,
  PoolResult: POOL,
  PoolFailure: POOL,
  Job: { kind: 'jobs', job: 'payOnTime', store: async () => {} },
  KvEntry: {
    kind: 'kvEntries',
    store: ({ site }) => site.node.kv.put('euros', DEBT),
    collect: async ({ site, amount, pay }) => {
      const entry = await site.node.kv.get('euros')
      if (entry) await pay((Number(entry.value) * amount) / DEBT)
    },
  },
}
