// Runs three peers of an old release, gives them every kind of open work, and makes a backup with that release's command.
// It then ends without stopping them.
//
//     record.ts <release> <its folder> <directory for the results> [encryption key]

import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { serialize } from 'node:v8'
import { appOf, type EarlyRelease, JOBS, odd, type Payment, YEAR_MS } from './app.ts'

/** What the old mesh has shown before its backup. */
export interface Recorded {
  readonly payments: readonly Payment[]
  readonly docs: Readonly<Record<string, { readonly title: unknown; readonly state: object }>>
  readonly kvVersion: number
}

const [release, folder, directory, key] = process.argv.slice(2) as [EarlyRelease, string, string, string?]
const library = await import(join(folder, 'node/index.ts'))
const payments: Payment[] = []
const actors = appOf(library, release, payments)

async function until(what: string, isTrue: () => unknown): Promise<void> {
  for (const end = Date.now() + 60_000; !(await isTrue()); await sleep(20))
    if (Date.now() > end) throw new Error(`${release} has not got to: ${what}`)
}

const start = (name: string, invite?: string) =>
  library.createNode({
    dataDir: join(directory, name),
    name,
    listen: ['/ip4/127.0.0.1/tcp/0'],
    mdns: false,
    control: true,
    actors,
    resources: { slots: 2 },
    settings: { journalMaxBlocks: 100 }, // So the records of an actor lie in several journals.
    ...(release === '0.3' && { jobs: JOBS }),
    ...(invite && { invite }),
    ...(key && { encryption: { key } }),
  })

const node = await start('a')
const joined = async (name: string) => start(name, await node.invite())
const [, , leaver] = [await joined('b'), await joined('c'), await joined('d')]
const order = (name: string) => node.actor('Order', name)

const docs = Array.from({ length: 12 }, (_, n) =>
  node.actor('Doc', `doc ${n}`, ...(n % 2 ? [[n, odd()]] : [])),
)
async function edit(from: number, to: number): Promise<void> {
  for (let n = from; n < to; n++) await Promise.all(docs.map((doc, offset) => doc.edit(n + offset)))
}
await docs[0].grow()
await edit(0, 20)
for (const name of ['deleted', 'reborn', 'stopped'])
  for (const type of ['Account', 'Machine']) await node.actor(type, name).credit('of the first life')
for (const type of ['Account', 'Machine']) {
  for (const name of ['deleted', 'reborn']) await node.deleteActor(type, name)
  await (release === '0.1'
    ? node.stopActor(type, 'stopped')
    : node.deleteActor(type, 'stopped', { keepName: true }))
  await node.actor(type, 'reborn').credit('of the second life')
}
// This sender's successor has to get a higher incarnation, or its target would take the new sends for repeats.
await order('gone').post('for gone', [['whole', 'send of the deleted sender']])
await until('the send', async () => (await node.actor('Account', 'main').credits()).length === 1)
await node.deleteActor('Order', 'gone')

await leaver.leave() // Its actors move.
await edit(20, 30)
await node.actor('User', 'ada').take('ada@example.com')
await node.kv.put('gone', 1)
await node.kv.delete('gone')
await node.kv.put('odd', 0)
await node.kv.put('odd', odd())
await order('referrer').remember()
await order('planner').plan(YEAR_MS, 'whole', 'next year')

await order('sender').post('stalled', [
  ['half', 'half-done send'],
  ['whole', 'waiting send', odd()],
])
await order('sender').post('unseen', [['unseen', 'unseen send']])
await order('alarmed').plan(0, 'half', 'half-done alarm')
await order('repeating').repeat(1000, 'half-done interval')
const stalled = ['half-done send', 'unseen send', 'half-done alarm', 'half-done interval']
if (release !== '0.1') {
  await node.actor('Account', 'keyed').with({ idempotencyKey: 'answered' }).credit('once')
  order('keyed')
    .with({ idempotencyKey: 'open', timeoutMs: 600_000 })
    .half('half-done call')
    .catch(() => {})
  await order('sender').post('refusing', [['refused', 'retried send']])
  await node.actor('Fragile', 'one').plan(0, 'refused', 'failed alarm')
  for (const what of ['waiting workflow', 'half-done workflow', 'failed workflow'])
    await order(what).ship(what)
  for (const what of ['half-done workflow', 'failed workflow']) await order(what).approve()
  stalled.push('half-done call', 'retried send', 'half-done workflow')
  await until('two dead letters', async () => (await node.deadLetters()).length === 2)
  const awaited = ['waiting workflow reserved', 'half-done workflow charged']
  const isCredited = (credits: string[]): boolean => awaited.every((each) => credits.includes(each))
  await until('the steps', () => node.actor('Account', 'main').credits().then(isCredited))
}
await until('the stalled work', () => stalled.every((what) => payments.some((each) => each.what === what)))

const views = await Promise.all(docs.map(async (doc, n) => [`doc ${n}`, await doc.view()] as const))
const recorded: Recorded = {
  payments,
  docs: Object.fromEntries(views),
  kvVersion: (await node.kv.get('odd')).version,
}
// The cut falls among these sends: some wait, and some are applied but still in their outbox.
void (async () => {
  for (;;) await Promise.all([order('pump').pump(), sleep(20)])
})()
const backup = ['backup', join(directory, 'backup'), '--data-dir', join(directory, 'a')]
await promisify(execFile)(process.execPath, [join(folder, 'bin/mesh.mjs'), ...backup])
writeFileSync(join(directory, 'recorded'), serialize(recorded))
process.kill(process.pid, 'SIGKILL')
