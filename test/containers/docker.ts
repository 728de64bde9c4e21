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
import { type Images, NEW, OLD, replaced } from './images.ts'
import { type Lab, type Machine, OPERATOR, startDocker } from './lab.ts'

const inApp = (server: Machine, script: string): Promise<string> => server.run(`cd my-app\n${script}`)
const up = (server: Machine) => inApp(server, COMPOSE.up)

/** The servers reach no registry. So their Dockerfile only names an image that the builder has made of the real one. */
const checkOut = (server: Machine, image: string) => server.write('my-app/Dockerfile', `FROM ${image}\n`)

export async function tryDocker(lab: Lab, images: Images): Promise<void> {
  const operator = await lab.operator()
  const secret = randomBytes(32).toString('hex')
  const share = `${operator.folder}/share`
  await operator.run(`install -d -o 1000 ${share}`)

  /** The machine at 10.0.0.n, with the .env of production.md, and a network share for its archive. Machine 4 replaces machine 3. */
  async function install(n: number, image: string): Promise<Machine> {
    const server = await lab.server(operator, n)
    await startDocker(server, 'docker-compose')
    const settings = /^COMPOSE_FILE=[^`]+/m
      .exec(shipped('production.md'))![0]
      .replace(/^PEER_3=.*/m, `PEER_3=10.0.0.${Math.max(3, n)}`)
      .replace(/^ADDRESS=.*/m, `ADDRESS=10.0.0.${n}`)
      .replace(/^MESH_ARCHIVE=.*/m, `MESH_ARCHIVE=/archive/mesh\nARCHIVE_DIR=${share}`)
    server.write('my-app/.env', settings)
    server.write('my-app/mesh.secret', secret)
    checkOut(server, image)
    await inApp(
      server,
      `docker load --input ${images.archive}
      cp ${images.app}/compose*.yaml ${images.app}/.dockerignore .
      chmod 600 mesh.secret
      chown 1000 mesh.secret`,
    )
    return server
  }

  const servers = await Promise.all([install(1, OLD), install(2, OLD), install(3, OLD)])
  const [first, second, third] = servers
  const mesh = (args: string) => inApp(first, `${COMPOSE.mesh} ${args}`)
  await Promise.all(servers.map(up))

  const origin = `http://${OPERATOR}`
  const caddyfile = replaced(shipped('deploy/Caddyfile'), 'app.example.com', origin)
  operator.write('Caddyfile', caddyfile)
  operator.start('caddy', 'caddy run')
  const site = new Site(operator, origin)
  await site.untilServed()
  report('ok     three machines form a cluster')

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

  const successor = await install(4, NEW)
  await site.unplanned(
    'a machine is lost with its disk, and one with a new address replaces it',
    async () => {
      await operator.run(`ip link set ${third.name} down`)
      await third.end()
      await up(successor)
      operator.write('Caddyfile', replaced(caddyfile, '10.0.0.3', '10.0.0.4'))
      await operator.run(COMPOSE.reloadProxy)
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
