// The tracker's standalone build under pm2, as two workers on one data directory. Under load, it is reloaded with one new
// release after the other, the holder of the directory and then the other worker are killed, and scripts write beside it.
// It needs Chromium and the npm registry.
//
// Only a kill may make a request fail. This process is attached, too, and calls an actor all the time. Its calls do not
// pass Next.js, so they show how much of a wait is the hand-over.

import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { loadavg } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePorts, npm, settingsFor } from '../../examples/test-support/tracker.ts'
import type { NodeStatus } from '../../node/api/admin.ts'
import { createNode } from '../../node/index.ts'
import { Load, prepare, type Stage, until } from './tracker-load.ts'
import { type Outcome, round, sleep, spread, type Trial } from './trial.ts'

const PM2 = 'pm2@7.0.4'
const WORKERS = 2
const SCRIPTS = ['a', 'b', 'c']
const COMMENTS = 60
const PROBE_EVERY_MS = 20

/** All scripts add their comments to the same ticket. */
const SCRIPT = `import { setTimeout as sleep } from 'node:timers/promises'
import { startMesh } from 'actor-mesh/server'
import { app } from '@/mesh'
import { Ticket } from '@/server/teams'

const mesh = await startMesh(app)
for (let n = 0; n < ${COMMENTS}; n++) {
  await mesh.node.actor(Ticket, 'cron_1').comment({ id: 'cron' }, process.argv[2] + n)
  await sleep(50)
}
await mesh.leave()
`

export async function pm2(trial: Trial): Promise<Outcome> {
  const stage = await prepare(trial)
  const site = await startSite(stage)
  const load = new Load(site.url, trial)
  await load.start(stage)
  const probe = await createNode({ dataDir: site.dataDir, host: false })
  stage.ends.push(() => probe.leave())
  await probe.call('Team', 'cron', 'create', ['cron', 'Scripts'])
  await probe.call('Team', 'cron', 'openTicket', [{ id: 'cron' }, 'Log', 'low'])

  const longestCalls: Record<string, number> = {}
  const phase = async (name: string, event: () => Promise<unknown>): Promise<void> => {
    const isOver = load.phase(name, event).then(() => true)
    while (!(await Promise.race([isOver, sleep(PROBE_EVERY_MS)]))) {
      const began = performance.now()
      await probe.call('Team', 'cron', 'name', [])
      longestCalls[name] = Math.max(longestCalls[name] ?? 0, round(performance.now() - began))
    }
    const [holder] = await site.processes()
    if (holder?.release !== site.release())
      load.wrong.push(`${name}: the holder is ${JSON.stringify(holder)}`)
  }

  await phase('calm', async () => {})
  for (let n = 1; n <= trial.times; n++) await phase(`reload ${n}`, site.deploy)
  for (const [place, whom] of ['the holder', 'the other worker'].entries())
    await phase(`kill -9 of ${whom}`, async () => {
      const killed = (await site.processes()).filter(({ release }) => release)[place]!.pid
      process.kill(killed, 'SIGKILL')
      const workers = () =>
        probe.admin.status().processes?.filter(({ pid, release }) => release && pid !== killed)
      await until('a new worker', () => workers()?.length === WORKERS)
    })
  await phase('scripts', () => Promise.all(SCRIPTS.map(site.runScript)))
  await load.finish({ withNewIndex: trial.times % 2 === 0 })

  const { comments } = (await probe.call('Ticket', 'cron_1', 'view', [{ id: 'cron' }])) as {
    comments: { text: string }[]
  }
  for (const name of SCRIPTS) {
    const found = comments.map(({ text }) => text).filter((text) => text.startsWith(name))
    if (found.length !== COMMENTS || found.some((text, n) => text !== name + n))
      load.wrong.push(`script ${name} has left ${found}`)
  }
  if (new Set(comments.slice(0, COMMENTS).map(({ text }) => text[0])).size === 1)
    load.wrong.push('the scripts did not overlap')
  const failed = load.phases.flatMap(({ name, repeats }) => (name.startsWith('kill') ? [] : repeats)).length
  const reloads = load.phases.filter(({ name }) => name.startsWith('reload'))
  stage.ok = load.wrong.length === 0 && failed === 0
  return {
    ok: stage.ok,
    failed,
    'longest request in a reload, ms': spread(reloads.flatMap(({ ms }) => ms)).max,
    ...load.figures(),
    'longest direct call, ms': longestCalls,
    'load average': round(loadavg()[0]!, 1),
  }
}

async function startSite({ folder, builds, ends }: Stage) {
  const [port] = await freePorts(1)
  const [project, tools, dataDir] = [join(builds, 'tracker'), join(builds, 'tools'), join(folder, 'data')]
  const node = (args: string[], env?: NodeJS.ProcessEnv) =>
    promisify(execFile)(process.execPath, args, { cwd: project, env: { ...process.env, ...env } })
  const runPm2 = (args: string[], env?: NodeJS.ProcessEnv) =>
    node([join(tools, 'node_modules/pm2/bin/pm2'), ...args], { PM2_HOME: join(folder, 'pm2'), ...env })

  if (!existsSync(join(tools, 'node_modules/pm2'))) {
    mkdirSync(tools, { recursive: true })
    writeFileSync(join(tools, 'package.json'), '{}')
    await npm(tools, ['install', '--prefer-offline', '--no-audit', '--no-fund', PM2])
  }
  writeFileSync(join(project, 'script.ts'), SCRIPT)
  const config = join(folder, 'ecosystem.config.cjs')
  writeFileSync(config, ecosystem(folder, port!))

  let deployed = 0
  const release = (): string => `v${deployed}`
  const deploy = async (): Promise<void> => {
    symlinkSync(join(builds, ++deployed % 2 === 0 ? 'first' : 'second'), join(folder, 'next'))
    renameSync(join(folder, 'next'), join(folder, 'current'))
    await runPm2(['startOrReload', config], { MESH_RELEASE: release() })
  }
  ends.push(() => runPm2(['kill']))
  await deploy()
  return {
    url: `http://127.0.0.1:${port}`,
    dataDir,
    release,
    deploy,
    runScript: (name: string) =>
      node(['--import', 'actor-mesh/register', 'script.ts', name], {
        ...settingsFor(`http://127.0.0.1:${port}`),
        MESH_DATA_DIR: dataDir,
      }),
    /** The holder comes first. */
    async processes() {
      const { stdout } = await node(['node_modules/.bin/mesh', 'status', '--json'], {
        MESH_DATA_DIR: dataDir,
      })
      return (JSON.parse(stdout) as NodeStatus).processes ?? []
    },
  }
}

const ecosystem = (folder: string, port: number): string => `module.exports = {
  apps: [{
    name: 'tracker',
    script: '${folder}/current/cluster.mjs',
    exec_mode: 'cluster',
    instances: ${WORKERS},
    wait_ready: true,
    listen_timeout: 60_000,
    kill_timeout: 90_000,
    disable_source_map_support: true,
    pmx: false,
    env: {
      ...${JSON.stringify(settingsFor(`http://127.0.0.1:${port}`))},
      PORT: ${port},
      MESH_DATA_DIR: '${folder}/data',
      MESH_RELEASE: process.env.MESH_RELEASE,
    },
  }],
}
`
