// Builds two releases of the starter with its own Dockerfile, from the packed package.

import { copyFileSync, existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { ROOT } from '../package/install.ts'
import { type Lab, type Machine, pathOf, shell, startDocker } from './lab.ts'

export const OLD = 'my-mesh:1'
/** Has another page, and another version of the class `Board`. */
export const NEW = 'my-mesh:2'
/** Like `NEW`, but its migration throws. */
export const BROKEN = 'my-mesh:broken'
/** Holds the namespaces of a pod. */
export const PAUSE = 'localhost/pause:1'
/** Only the page and the class of `NEW` have this text. */
export const NEW_TEXT = 'Second release'
/** Only `NEW` has this method, and exposes it. */
export const NEW_METHOD = 'count'

const STAND_IN = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'actor-mesh/node-image.tar')

export interface Images {
  /** The folder that `mesh init` has written. */
  readonly app: string
  /** A file with all images, for `docker load`. */
  readonly archive: string
}

/** Replaces a text that must be there, so that a change of the shipped files cannot make a step pointless. */
export function replaced(text: string, from: string, to: string): string {
  if (!text.includes(from)) throw new Error(`there is no "${from}" in:\n${text}`)
  return text.replaceAll(from, to)
}

/** A Docker that reaches the registries. Without a bridge, it leaves the host's firewall alone [host-untouched]. */
export async function startBuilder(lab: Lab): Promise<Machine> {
  const builder = await lab.machine('builder', 'host')
  const noNetwork = { iptables: false, ip6tables: false, 'ip-forward': false, 'ip-masq': false }
  await startDocker(builder, 'docker-buildx', { bridge: 'none', ...noNetwork })
  return builder
}

/** Resolves with whether the image is the real one. */
export async function provideBase(builder: Machine, name: string): Promise<boolean> {
  const isPulled = await builder.run(`docker pull ${name}`).then(
    () => true,
    () => false,
  )
  if (isPulled) return true
  if (!existsSync(STAND_IN)) await makeStandIn(join(builder.folder, 'stand-in'))
  await builder.run(`docker import ${STAND_IN} ${name}`)
  return false
}

/** Like the real image, this is Debian with Node, npm and the user "node". */
async function makeStandIn(root: string): Promise<void> {
  if (pathOf('debootstrap') === undefined)
    throw new Error('the base image cannot be pulled. Install debootstrap, which makes a stand-in for it')
  const certificates = process.env['NODE_EXTRA_CA_CERTS']
  await shell(
    `debootstrap --variant=minbase bookworm ${root}
    cd ${root}
    install -D ${process.execPath} usr/local/bin/node
    npm install --global --prefix usr/local npm@11
    ${certificates ? `install -D -m 644 ${certificates} usr/local/etc/ca.crt` : ''}
    ${certificates ? 'echo cafile=/usr/local/etc/ca.crt > usr/local/etc/npmrc' : ''}
    chroot . useradd --uid 1000 --create-home node
    rm -rf var/cache/apt/archives/*.deb var/lib/apt/lists/* usr/share/doc usr/share/man usr/share/locale
    mkdir -p ${dirname(STAND_IN)}
    tar --create --file ${STAND_IN}.part .`,
    ['unshare', '--mount'],
  )
  renameSync(`${STAND_IN}.part`, STAND_IN)
}

export async function buildImages(lab: Lab, report: (line: string) => void): Promise<Images> {
  const app = join(lab.folder, 'my-app')
  const edit = (file: string, from: string, to: string): void =>
    writeFileSync(join(app, file), replaced(readFileSync(join(app, file), 'utf8'), from, to))
  // With this Node first on the PATH, the app brings none of its own.
  await shell(`
    export PATH=${dirname(process.execPath)}:$PATH
    node ${join(ROOT, 'bin/mesh.mjs')} init ${app} --no-install --use=npm`)

  const builder = await startBuilder(lab)
  const base = /^FROM (\S+)/m.exec(readFileSync(join(app, 'Dockerfile'), 'utf8'))![1]!
  const isReal = await provideBase(builder, base)
  const megabytesOf = async (image: string): Promise<number> =>
    Math.round(Number(await builder.run(`docker image inspect --format '{{.Size}}' ${image}`)) / 1e6)
  async function build(image: string): Promise<void> {
    const start = Date.now()
    await builder.run(`docker build --network host --tag ${image} ${app}`)
    report(
      `${image} is built in ${Math.round((Date.now() - start) / 1000)} s, and has ${await megabytesOf(image)} MB`,
    )
  }
  report(`${isReal ? base : `a stand-in for ${base}`} has ${await megabytesOf(base)} MB`)

  // The load needs many boards, so that each peer has some.
  edit('mesh.ts', "name === 'ideas'", "name !== ''")
  // Our client cannot choose its address. With one budget for all clients, a busy gateway would put them behind the other visitors.
  edit('mesh.ts', 'networkOf(request)', "request.headers.get('authorization') ?? networkOf(request)")
  await build(OLD)

  edit('page.ts', "'Live'", `'${NEW_TEXT}'`)
  edit('mesh.ts', 'view: []', `view: [], ${NEW_METHOD}: []`)
  edit('board.ts', '  like(', `  ${NEW_METHOD}() {\n    return this.state.notes.length\n  }\n\n  like(`)
  edit('board.ts', "'What shall we build?'", 'this.state.title')
  edit('board.ts', 'lastId: 0 }', `lastId: 0, title: '${NEW_TEXT}' }`)
  edit(
    'board.ts',
    '  override state',
    `  static readonly version = 1
  static readonly migrateWork = { 0: 'unchanged' }
  static migrate(state: object) {
    return { ...state, title: '${NEW_TEXT}' }
  }
  override state`,
  )
  await build(NEW)

  edit('board.ts', 'return { ...state', "throw new Error('a broken migration')\n    return { ...state")
  await build(BROKEN)

  copyFileSync(pathOf('catatonit')!, join(builder.folder, 'pause'))
  const archive = join(lab.folder, 'images.tar')
  await builder.run(`
    tar --create pause | docker import --change 'ENTRYPOINT ["/pause", "-P"]' - ${PAUSE}
    docker save --output ${archive} ${OLD} ${NEW} ${BROKEN} ${PAUSE}`)
  await builder.end()
  return { app, archive }
}
