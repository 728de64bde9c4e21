// Runs long trials on a real mesh on this machine, and prints numbers.
//
//   node bench/trials.ts many-peers --peers 50        all see all, one head; then a tenth of them are killed under load
//   node bench/trials.ts damaged-files --only hard-state   damage each kind of file of one replica, while another is behind
//   node bench/trials.ts scenarios --only 'bridge|deaf' --times 20 --clients 2 --pace 100
//                                                     half-broken networks, one at a time (Linux)
//   node bench/trials.ts rude-user --only 'unread|watches'
//                                                     the tracker is attacked while 200 use it; see rude-user-attacks.ts
//   node bench/trials.ts rude-growth --minutes 10     a user grows all that he can reach, and a peer is killed; see rude-growth-attacks.ts
//   node bench/trials.ts crowd --actors 1000000 --minutes 60 --only table
//                                                     very many actors, of which few are awake; parts: see crowd.ts
//   node bench/trials.ts soak --minutes 60 --actors 100000 --rate 300 --times 10
//                                                     everything at once, with so many deployments and faults: is it right, and level?
//   node bench/trials.ts uptime --minutes 60          the same without restarts: does a process leak?
//   node bench/trials.ts month --times 42 --first 1   the same stories for so many days of virtual time, from that seed
//   node bench/trials.ts calm-month --only 'rooms|members'
//                                                     the same without restarts; all four take --only for some of soak/stories.ts
//   node bench/trials.ts crowd --minutes 60 --memory 512 --only deploy
//                                                     a rolling restart of hosts that have a budget, in MiB
//   node bench/trials.ts pm2 --times 10               the tracker under pm2, on one data directory: reloads, kills and scripts
//                                                     --builds <folder> keeps its builds, and later runs only copy dist/ into them
//
// With --json, stdout gets only the numbers, as JSON. Exits with 1 if a trial broke a promise.

import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { crowd } from './trials/crowd.ts'
import { damagedFiles } from './trials/damaged-files.ts'
import { manyPeers } from './trials/many-peers.ts'
import { calmMonth, month } from './trials/month.ts'
import { pm2 } from './trials/pm2.ts'
import { rudeGrowth } from './trials/rude-growth.ts'
import { rudeUser } from './trials/rude-user.ts'
import { scenarios } from './trials/scenarios.ts'
import { soak, uptime } from './trials/soak.ts'
import type { Outcome, Trial } from './trials/trial.ts'

/** A trial, with its own defaults. */
interface Entry
  extends Pick<Trial, 'peers'>,
    Partial<Pick<Trial, 'times' | 'minutes' | 'actors' | 'clients'>> {
  readonly run: (trial: Trial) => Promise<Outcome>
}

const TRIALS: Readonly<Record<string, Entry>> = {
  'many-peers': { peers: 20, run: manyPeers },
  'damaged-files': { peers: 3, run: damagedFiles },
  crowd: { peers: 3, run: crowd },
  pm2: { peers: 1, times: 10, run: pm2 },
  'rude-growth': { peers: 3, actors: 20, clients: 1, run: rudeGrowth },
  'rude-user': { peers: 3, minutes: 1, actors: 200, run: rudeUser },
  scenarios: { peers: 5, run: scenarios },
  soak: { peers: 3, times: 10, minutes: 60, actors: 100_000, run: soak },
  month: { peers: 3, times: 42, run: month },
  'calm-month': { peers: 3, times: 42, run: calmMonth },
  uptime: { peers: 3, times: 10, minutes: 60, actors: 100_000, run: uptime },
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      times: { type: 'string' },
      peers: { type: 'string' },
      minutes: { type: 'string' },
      seconds: { type: 'string', default: '3' },
      builds: { type: 'string' },
      actors: { type: 'string' },
      rate: { type: 'string', default: '300' },
      memory: { type: 'string' },
      first: { type: 'string', default: '1' },
      parallel: { type: 'string', default: '1' },
      clients: { type: 'string' },
      pace: { type: 'string', default: '50' },
      only: { type: 'string', default: '' },
      json: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  })
  const [name = ''] = positionals
  const trial = TRIALS[name]
  if (trial === undefined || values.help) {
    process.stderr.write(
      `usage: trials.ts <${Object.keys(TRIALS).join('|')}> [--times n] [--peers n] [--minutes n] [--seconds n] [--builds folder] [--actors n] [--rate n] [--memory MiB] [--first seed] [--parallel n] [--clients n] [--pace ms] [--only pattern] [--json]\n`,
    )
    process.exitCode = values.help ? 0 : 2
    return
  }
  const ends: (() => Promise<void>)[] = []
  const say = (line: string): void => void process.stderr.write(`${line}\n`)
  try {
    const outcome = await trial.run({
      times: Number(values.times ?? trial.times ?? 20),
      peers: Number(values.peers ?? trial.peers),
      minutes: Number(values.minutes ?? trial.minutes ?? 10),
      seconds: Number(values.seconds),
      builds: values.builds && resolve(values.builds),
      actors: Number(values.actors ?? trial.actors ?? 1_000_000),
      rate: Number(values.rate),
      memoryMb: values.memory === undefined ? undefined : Number(values.memory),
      first: Number(values.first),
      parallel: Number(values.parallel),
      clients: Number(values.clients ?? trial.clients ?? 4),
      pace: Number(values.pace),
      only: values.only,
      say,
      teardown: (end) => ends.push(end),
    })
    const text = values.json
      ? JSON.stringify({ trial: name, ...outcome }, null, 2)
      : Object.entries(outcome)
          .map(([metric, value]) => `${metric.padEnd(26)}${JSON.stringify(value)}`)
          .join('\n')
    process.stdout.write(`${text}\n`)
    process.exitCode = outcome.ok ? 0 : 1
  } finally {
    for (const end of ends) await end()
  }
}

await main()
