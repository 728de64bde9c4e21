// The tracker's standalone build, three times behind nginx. Under load, a release with a new index is rolled out, the
// instance that serves the browser is killed, and the release is rolled back.
// It needs nginx, Chromium and the npm registry.

import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  enter,
  freePorts,
  newDevice,
  settingsFor,
  startTracker,
  stop,
} from '../../examples/test-support/tracker.ts'
import { Load, prepare, until } from './tracker-load.ts'
import { type Outcome, sleep, type Trial } from './trial.ts'

export async function tracker(trial: Trial): Promise<Outcome> {
  const stage = await prepare(trial)
  const { folder, ends, browser } = stage
  const site = await startSite(folder, ends)
  const load = new Load(site.url, trial)
  await load.start(stage)

  const exitCodes: (number | null)[] = []
  const deploy = async (release: string): Promise<void> => {
    // A page of the former release must still work.
    const visitor = await newDevice(browser, site.url)
    await visitor.goto('/', { waitUntil: 'networkidle' })
    for (const n of [0, 1, 2]) exitCodes.push(await site.replace(n, 'SIGTERM', release))
    await enter(visitor, 'Sign up', `visitor-of-${release}`)
    await visitor.locator('.account.live').waitFor()
    await visitor.close()
  }

  await load.phase('calm', async () => {})
  await load.phase('roll-out', () => deploy('second'))
  await load.phase('new index', () => load.compare({ withNewIndex: true }))
  await load.phase('kill -9', () => site.replace(load.instanceOfBrowser(), 'SIGKILL', 'second'))
  await load.phase('after the kill', () => load.compare({ withNewIndex: true }))
  await load.phase('rollback', () => deploy('first'))
  await load.finish({ withNewIndex: false })

  stage.ok = load.wrong.length === 0 && exitCodes.every((code) => code === 0)
  return { ok: stage.ok, exitCodes, ...load.figures() }
}

async function startSite(folder: string, ends: (() => unknown)[]) {
  const [front, ...ports] = await freePorts(10)
  const [web, peers, health] = [0, 3, 6].map((at) => ports.slice(at, at + 3)) as [
    number[],
    number[],
    number[],
  ]
  const secret = randomBytes(32).toString('hex')
  const start = (n: number, release: string) => {
    const env = {
      ...settingsFor(`http://127.0.0.1:${front}`),
      PORT: String(web[n]),
      MESH_DATA_DIR: join(folder, `data-${n}`),
      MESH_NAME: `instance-${n}`,
      MESH_LISTEN: `127.0.0.1:${peers[n]}`,
      MESH_JOIN: peers.map((port) => `127.0.0.1:${port}`).join(),
      MESH_EXPECT: '3',
      MESH_SECRET: secret,
      MESH_METRICS: `127.0.0.1:${health[n]}`,
    }
    return startTracker(join(folder, release), env, (text) =>
      appendFileSync(join(folder, `instance-${n}.log`), text),
    )
  }
  const instances = [0, 1, 2].map((n) => start(n, 'first'))
  ends.push(() => Promise.all(instances.map((instance) => stop(instance, 'SIGKILL'))))

  writeFileSync(join(folder, 'nginx.conf'), nginxConfig(folder, front!, web))
  const nginx = spawn('nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'nginx.log'], { stdio: 'inherit' })
  ends.push(() => stop(nginx, 'SIGTERM'))

  const ready = async (): Promise<void> => {
    const urls = [...health.map((port) => `${port}/readyz`), ...web.map((port) => `${port}/`)]
    for (const url of urls)
      await until(url, () =>
        fetch(`http://127.0.0.1:${url}`).then(
          ({ ok }) => ok,
          () => false,
        ),
      )
  }
  await ready()
  return {
    url: `http://127.0.0.1:${front}`,
    /** Resolves with the exit code, when the mesh is whole again. */
    async replace(n: number, signal: NodeJS.Signals, release: string): Promise<number | null> {
      const code = await stop(instances[n]!, signal)
      if (signal === 'SIGKILL') await sleep(5000) // so that the others have to take over
      instances[n] = start(n, release)
      await ready()
      return code
    },
  }
}

const nginxConfig = (folder: string, port: number, instances: readonly number[]): string => `
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
  access_log off;
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path temp;`).join(' ')}
  types { text/javascript js; text/css css; image/svg+xml svg; }
  map $upstream_addr $instance { ${instances.map((each, n) => `~:${each}$ ${n};`).join(' ')} }
  upstream tracker { ${instances.map((each) => `server 127.0.0.1:${each} fail_timeout=1s;`).join(' ')} }
  server {
    listen 127.0.0.1:${port};
    location /_next/static/ { alias ${folder}/static/; }
    location / {
      proxy_pass http://tracker;
      proxy_http_version 1.1;
      proxy_buffering off;
      add_header X-Instance $instance;
      proxy_set_header Host $http_host;
      proxy_set_header X-Forwarded-Proto $scheme;
    }
  }
}`
