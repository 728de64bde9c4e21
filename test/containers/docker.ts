// Three machines with Docker and the starter's compose files, behind the shipped Caddyfile.

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  cutOffFromPeers,
  expectDashboard,
  expectReleaseCheck,
  OUTAGE_MS,
  report,
  Site,
  shipped,
  untilWhole,
} from './checks.ts'
import { COMPOSE } from './commands.ts'
import { type Images, NEW, replaced, type Starter } from './images.ts'
import { type Lab, type Machine, OPERATOR, startDocker } from './lab.ts'
import { tryUpgrade } from './upgrade.ts'

const inApp = (server: Machine, script: string): Promise<string> => server.run(`cd my-app\n${script}`)
const up = (server: Machine) => inApp(server, COMPOSE.up)
const meshOn = (server: Machine) => (args: string) => inApp(server, `${COMPOSE.mesh} ${args}`)

/** The servers reach no registry. So their Dockerfile only names an image that the builder has made of the real one. */
const checkOut = (server: Machine, image: string) => server.write('my-app/Dockerfile', `FROM ${image}\n`)

async function copyStarter(server: Machine, { image, app }: Starter): Promise<void> {
  checkOut(server, image)
  await inApp(server, `cp ${app}/compose*.yaml ${app}/.dockerignore .`)
}

export async function tryDocker(lab: Lab, images: Images): Promise<void> {
  const operator = await lab.operator()
  const secret = randomBytes(32).toString('hex')
  const share = `${operator.folder}/share`
  await operator.run(`install -d -o 1000 ${share}`)

  /** The machine at 10.0.0.n, with the .env of production.md, and a network share for its archive. Machine 4 replaces machine 3. */
  async function install(n: number, starter: Starter): Promise<Machine> {
    const server = await lab.server(operator, n)
    await startDocker(server, 'docker-compose')
    const settings = /^COMPOSE_FILE=[^`]+/m
      .exec(shipped('production.md', starter.code))![0]
      .replace(/^PEER_3=.*/m, `PEER_3=10.0.0.${Math.max(3, n)}`)
      .replace(/^ADDRESS=.*/m, `ADDRESS=10.0.0.${n}`)
      .replace(/^MESH_ARCHIVE=.*/m, `MESH_ARCHIVE=/archive/mesh\nARCHIVE_DIR=${share}`)
    server.write('my-app/.env', settings)
    server.write('my-app/mesh.secret', secret)
    await copyStarter(server, starter)
    await inApp(
      server,
      `docker load --input ${images.archive}
      chmod 600 mesh.secret
      chown 1000 mesh.secret`,
    )
    return server
  }

  const servers = await Promise.all([
    install(1, images.former),
    install(2, images.former),
    install(3, images.former),
  ])
  const [first, second, third] = servers
  const mesh = meshOn(first)
  await Promise.all(servers.map(up))

  const origin = `http://${OPERATOR}`
  const caddyfileOf = ({ code }: Starter): string =>
    replaced(shipped('deploy/Caddyfile', code), 'app.example.com', origin)
  async function reloadProxy(caddyfile: string): Promise<void> {
    operator.write('Caddyfile', caddyfile)
    await operator.run(COMPOSE.reloadProxy)
  }
  operator.write('Caddyfile', caddyfileOf(images.former))
  operator.start('caddy', 'caddy run')
  const site = new Site(operator, origin)
  await site.untilServed()
  report('ok     three machines form a cluster')

  // Before the load, as production.md says: Caddy closes its visitors' idle connections, whichever Caddyfile it has.
  await reloadProxy(caddyfileOf(images.present))
  await tryUpgrade(site, images, {
    peers: servers.map(meshOn),
    async check(starter) {
      await copyStarter(first, starter)
      return inApp(first, COMPOSE.check)
    },
    async rollOut(starter) {
      for (const server of servers) {
        await copyStarter(server, starter)
        await up(server)
      }
    },
  })

  await expectDashboard(first, first.start('dash', `cd my-app && ${COMPOSE.dash}`))
  await first.run('docker stop $(docker ps --quiet --filter label=com.docker.compose.oneoff=True)')

  await expectReleaseCheck((image) => {
    checkOut(first, image)
    return inApp(first, COMPOSE.check)
  })

  await site.planned('a rollout of a new page and a new class', async () => {
    for (const server of servers) {
      checkOut(server, NEW)
      await up(server)
    }
  })
  await site.expectNewRelease()

  await site.planned('a machine is drained, and returns', async () => {
    await inApp(second, COMPOSE.drain)
    await sleep(OUTAGE_MS)
    await up(second)
  })

  await site.unplanned('a container is killed', async () => {
    // After `docker kill`, Docker would not restart the container.
    await inApp(second, `kill -KILL $(docker inspect --format '{{.State.Pid}}' $(docker compose ps --quiet))`)
    await untilWhole(mesh)
  })

  await site.unplanned('a machine loses its network, and returns', async () => {
    await operator.run(`ip link set ${second.name} down`)
    await sleep(OUTAGE_MS)
    await operator.run(`ip link set ${second.name} up`)
    await untilWhole(mesh)
  })

  await site.unplanned('a machine is cut off from the other two', async () => {
    await cutOffFromPeers(second)
    await untilWhole(mesh)
  })

  const successor = await install(4, { ...images.present, image: NEW })
  await site.unplanned(
    'a machine is lost with its disk, and one with a new address replaces it',
    async () => {
      await operator.run(`ip link set ${third.name} down`)
      await third.end()
      await up(successor)
      await reloadProxy(replaced(caddyfileOf(images.present), '10.0.0.3', '10.0.0.4'))
      await untilWhole(mesh)
    },
  )

  await site.planned('the other machines learn the new address', async () => {
    for (const server of [first, second]) {
      await inApp(server, 'sed -i s/10.0.0.3/10.0.0.4/ .env')
      await up(server)
    }
  })
}
