// Builds the starter of the last release of actor-mesh, and three versions of the present one. Each has its own Dockerfile and packed package.

import { copyFileSync, existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { built, LAST_RELEASE, PRESENT } from '../releases/installed.ts'
import { type Lab, type Machine, pathOf, shell, startDocker } from './lab.ts'

/** The starter as the last release of actor-mesh has made it. */
const FORMER = 'my-mesh:0'
/** The present starter. kubernetes.yaml names this image. */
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

const CACHE = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'actor-mesh')

/** The starter of one release of actor-mesh. */
export interface Starter {
  readonly image: string
  /** The folder of the release, with its client and its documents. */
  readonly code: string
  /** The folder that `mesh init` has written. */
  readonly app: string
}

export interface Images {
  readonly former: Starter
  readonly present: Starter
  /** A file with all images, for `docker load`. */
  readonly archive: string
}

/** The version of actor-mesh in the folder `code`. */
export const versionIn = (code: string): string =>
  JSON.parse(readFileSync(join(code, 'package.json'), 'utf8')).version

/** Replaces a text that must be there, so that a change of the shipped files cannot make a step pointless. */
export function replaced(text: string, from: string, to: string): string {
  if (!text.includes(from)) throw new Error(`there is no "${from}" in:\n${text}`)
  return text.replaceAll(from, to)
}

/** A Docker that reaches the registries. Without a bridge, it leaves the host's firewall alone [host-untouched]. */
async function startBuilder(lab: Lab): Promise<Machine> {
  const builder = await lab.machine('builder', 'host')
  const noNetwork = { iptables: false, ip6tables: false, 'ip-forward': false, 'ip-masq': false }
  await startDocker(builder, 'docker-buildx', { bridge: 'none', ...noNetwork })
  return builder
}

/** Resolves with whether the image is the real one. A stand-in has the Debian in the image's name, and the Node that runs this program. */
async function provideBase(builder: Machine, name: string): Promise<boolean> {
  const isPulled = await builder.run(`docker pull ${name}`).then(
    () => true,
    () => false,
  )
  if (isPulled) return true
  const suite = /^node:\d+-(\w+)-slim$/.exec(name)![1]!
  const tar = join(CACHE, `debian-${suite}.tar`)
  if (!existsSync(tar)) await makeDebian(suite, join(builder.folder, suite), tar)
  builder.write('stand-in/Dockerfile', `FROM debian-with-npm:${suite}\nCOPY node /usr/local/bin/\n`)
  await builder.run(`
    docker image inspect debian-with-npm:${suite} || docker import ${tar} debian-with-npm:${suite}
    cp ${process.execPath} stand-in/node
    docker build --tag ${name} stand-in`)
  return false
}

/** Installs a Debian with npm and the user "node", as Node's image has them, in the folder `root`, and packs it as `tar`. */
async function makeDebian(suite: string, root: string, tar: string): Promise<void> {
  if (pathOf('debootstrap') === undefined)
    throw new Error('the base image cannot be pulled. Install debootstrap, which makes a stand-in for it')
  const certificates = process.env['NODE_EXTRA_CA_CERTS']
  await shell(
    `debootstrap --variant=minbase ${suite} ${root}
    cd ${root}
    npm install --global --prefix usr/local npm@11
    ${certificates ? `install -D -m 644 ${certificates} usr/local/etc/ca.crt` : ''}
    ${certificates ? 'echo cafile=/usr/local/etc/ca.crt > usr/local/etc/npmrc' : ''}
    chroot . useradd --uid 1000 --create-home node
    rm -rf var/cache/apt/archives/*.deb var/lib/apt/lists/* usr/share/doc usr/share/man usr/share/locale
    mkdir -p ${CACHE}
    tar --create --file ${tar}.part .`,
    ['unshare', '--mount'],
  )
  renameSync(`${tar}.part`, tar)
}

function editIn(app: string, file: string, from: string, to: string): void {
  writeFileSync(join(app, file), replaced(readFileSync(join(app, file), 'utf8'), from, to))
}

export async function buildImages(lab: Lab, report: (line: string) => void): Promise<Images> {
  const builder = await startBuilder(lab)
  const megabytesOf = async (image: string): Promise<number> =>
    Math.round(Number(await builder.run(`docker image inspect --format '{{.Size}}' ${image}`)) / 1e6)
  async function build(image: string, app: string): Promise<void> {
    const start = Date.now()
    await builder.run(`docker build --network host --tag ${image} ${app}`)
    report(
      `${image} is built in ${Math.round((Date.now() - start) / 1000)} s, and has ${await megabytesOf(image)} MB`,
    )
  }

  /** Lets the release in the folder `code` write its starter, and builds that as `image`. */
  async function buildStarter(image: string, code: string): Promise<Starter> {
    const app = join(lab.folder, image.replace(':', '-'))
    await shell(`${process.execPath} ${join(code, 'bin/mesh.mjs')} init ${app} --no-install --use=npm`)
    const base = /^FROM (\S+)/m.exec(readFileSync(join(app, 'Dockerfile'), 'utf8'))![1]!
    const isReal = await provideBase(builder, base)
    report(`${isReal ? base : `a stand-in for ${base}`} has ${await megabytesOf(base)} MB`)

    // The load needs many boards, so that each peer has some.
    editIn(app, 'mesh.ts', "name === 'ideas'", "name !== ''")
    // Our client cannot choose its address. With one budget for all clients, a busy gateway would put them behind the other visitors.
    editIn(app, 'mesh.ts', 'networkOf(request)', "request.headers.get('authorization') ?? networkOf(request)")
    await build(image, app)
    return { image, code, app }
  }

  const former = await buildStarter(FORMER, await built(LAST_RELEASE))
  const present = await buildStarter(OLD, PRESENT)

  const edit = (file: string, from: string, to: string): void => editIn(present.app, file, from, to)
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
  await build(NEW, present.app)

  edit('board.ts', 'return { ...state', "throw new Error('a broken migration')\n    return { ...state")
  await build(BROKEN, present.app)

  copyFileSync(pathOf('catatonit')!, join(builder.folder, 'pause'))
  const archive = join(lab.folder, 'images.tar')
  await builder.run(`
    tar --create pause | docker import --change 'ENTRYPOINT ["/pause", "-P"]' - ${PAUSE}
    docker save --output ${archive} ${FORMER} ${OLD} ${NEW} ${BROKEN} ${PAUSE}`)
  await builder.end()
  return { former, present, archive }
}
