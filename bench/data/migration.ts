// Many sleeping accounts get a migration and a changed unique index, while users log in and sign up. A host is killed half way.

import assert from 'node:assert'
import { randomBytes, randomInt } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { meshSystem } from '../day/mesh.ts'
import { ready, SERVERS } from '../day/system.ts'
import { type Case, metric } from '../harness/case.ts'
import { each, paced, type Timed } from '../harness/drive.ts'
import { SECOND } from './accounts.ts'

const IN_FLIGHT = 256
const LOGINS_PER_SECOND = 50
const SIGN_UPS_PER_SECOND = 1
const STEADY_MS = 20_000

/** Every tenth has a capital, so that its key changes. */
const addressOf = (n: number): string => `${n % 10 === 0 ? 'User' : 'user'}${n}@example.com`

const p99Of = (calls: readonly Timed[]): number =>
  calls.map(({ tookMs }) => tookMs).sort((a, b) => a - b)[Math.floor(0.99 * calls.length)] ?? Number.NaN

export const migration = (accounts: number): Case => ({
  name: 'migration',
  about: 'a migration and a changed unique index for many accounts, under load and with a kill',
  async run(bench) {
    const mesh = await meshSystem(bench, [], new URL('./accounts.ts', import.meta.url))
    const { node, servers } = mesh
    const emails = node.index('Account', 'email')
    const open = (name: string, email: string, euros: number) =>
      node.call('Account', name, 'open', [email, randomBytes(300).toString('base64'), euros])
    await each(accounts, IN_FLIGHT, (n) => open(`${n}`, addressOf(n), n))
    bench.say(`${accounts} accounts are there`)

    const failures: unknown[] = []
    const logIn = async (): Promise<void> => {
      const n = randomInt(accounts)
      const row = (await emails.get(addressOf(n))) ?? (await emails.get(addressOf(n).toLowerCase()))
      assert.equal(row?.name, `${n}`)
      assert.equal(await node.call('Account', `${n}`, 'logIn', []), 100 * n)
    }
    const logInsDuring = (event: Promise<unknown>) =>
      paced(() => logIn().catch((error: unknown) => failures.push(error)), LOGINS_PER_SECOND, event)
    await logInsDuring(sleep(STEADY_MS / 2))
    const steady = p99Of((await logInsDuring(sleep(STEADY_MS))).timeline)

    const began = performance.now()
    const at = { deployed: 0, killed: 0, back: 0, migrated: 0, done: 0 }
    const mark = (event: keyof typeof at): void => {
      at[event] = performance.now() - began
      bench.say(`${event} after ${Math.round(at[event] / 1000)} s`)
    }
    const firstHost = Promise.withResolvers<void>()
    const release = async (): Promise<void> => {
      for (const n of SERVERS) {
        await servers.stop(n)
        await servers.start(n, { release: SECOND })
        firstHost.resolve()
      }
      mark('deployed')
      await ready(async () => assert(((await emails.status()).outdated ?? 0) <= accounts / 2))
      mark('killed')
      await servers.kill(1)
      await servers.start(1, { release: SECOND })
      mark('back')
      const { phase } = await mesh.processes()[0]!.run('migrate', 'Account')
      assert.equal(phase, 'done')
      mark('migrated')
      await ready(async () => assert.equal((await emails.status()).outdated, undefined))
      mark('done')
    }
    const released = release()
    const signUps = { refused: 0, all: 0 }
    // Each wants an address that an account has already, in other capitals.
    const signUp = async (n: number): Promise<void> => {
      signUps.all++
      const code = await open(`new ${n}`, addressOf(randomInt(accounts)).toUpperCase(), 0).catch(
        (error) => error.code,
      )
      if (code === 'INDEX_NOT_READY') signUps.refused++
      else if (code !== 'TAKEN') failures.push(new Error(`a sign-up with a taken address got ${code}`))
    }
    const [{ timeline }] = await Promise.all([
      logInsDuring(released),
      firstHost.promise.then(() => paced(signUp, SIGN_UPS_PER_SECOND, released)),
    ])
    assert.deepEqual(failures.slice(0, 3), [], `${failures.length} logins or sign-ups have failed`)
    assert.deepEqual(await emails.status(), { ready: true, progress: 1, rows: accounts, why: '' })

    const calm = timeline.filter(({ dueMs }) => dueMs > at.deployed && (dueMs < at.killed || dueMs > at.back))
    const anchor = ['steady', steady] as const
    return [
      metric('from the first stop', 'until the last host is ready', 's', at.deployed / 1000),
      metric('from the first stop', 'until all states and rows are new', 's', at.done / 1000),
      metric('p99 of a login', 'while states are converted', 'ms', p99Of(calm), anchor),
      metric('p99 of a login', 'with the deployment and the kill', 'ms', p99Of(timeline), anchor),
      metric('logins, of which none failed', 'all', '', timeline.length),
      metric('sign-ups', `refused as not ready, of ${signUps.all}`, '', signUps.refused),
    ]
  },
})
