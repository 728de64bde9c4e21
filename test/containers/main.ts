// `npm run test:containers [docker] [kubernetes]`: builds the starter's image, and runs it under load as production.md says.

import { spawnSync } from 'node:child_process'
import { report } from './checks.ts'
import { CNI_PLUGINS } from './cluster.ts'
import { tryDocker } from './docker.ts'
import { buildImages } from './images.ts'
import { tryKubernetes } from './kubernetes.ts'
import { Lab, pathOf } from './lab.ts'

const FOR_ALL = ['unshare', 'nsenter', 'ip', 'iptables', 'catatonit', 'curl', 'docker', 'dockerd']
const ENGINES = {
  docker: { run: tryDocker, programs: ['caddy'] },
  kubernetes: {
    run: tryKubernetes,
    programs: [
      ...['etcd', 'coredns', 'containerd', 'ctr', 'openssl'],
      ...['kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kube-proxy', 'kubelet', 'kubectl'],
    ],
  },
}
type Engine = keyof typeof ENGINES

function refuse(why: string): never {
  console.error(why)
  process.exit(2)
}

const hasCompose = (): boolean =>
  pathOf('docker-compose') !== undefined || spawnSync('docker', ['compose', 'version']).status === 0

const engines = (process.argv.length > 2 ? process.argv.slice(2) : Object.keys(ENGINES)) as Engine[]
if (!engines.every((name) => Object.hasOwn(ENGINES, name)))
  refuse('usage: npm run test:containers [docker] [kubernetes]')
if (process.platform !== 'linux' || process.getuid?.() !== 0)
  refuse('This needs Linux and root, because it makes its machines of namespaces.')
const missing = [
  ...[...FOR_ALL, ...engines.flatMap((name) => ENGINES[name].programs)].filter((name) => !pathOf(name)),
  ...(engines.includes('docker') && !hasCompose() ? ['docker-compose'] : []),
  ...(engines.includes('kubernetes') && CNI_PLUGINS === undefined ? ['the CNI plugins'] : []),
]
if (missing.length > 0)
  refuse(`This needs ${missing.join(', ')}. "Containers" in CONTRIBUTING.md says how to install them.`)

const labs: Lab[] = []
let isInterrupted = false
for (const signal of ['SIGINT', 'SIGTERM'])
  process.on(signal, async () => {
    isInterrupted = true
    await Promise.all(labs.map((lab) => lab.close()))
    process.exit(130)
  })

async function inLab(work: (lab: Lab) => Promise<void>): Promise<void> {
  if (isInterrupted) return
  const lab = new Lab()
  labs.push(lab)
  try {
    await work(lab)
  } catch (error) {
    process.exitCode = 1
    if (!isInterrupted) console.error(lab.lastWords(), error)
  } finally {
    await lab.close()
  }
}

await inLab(async (workshop) => {
  const images = await buildImages(workshop, report)
  for (const name of engines) {
    report(`\n${name}`)
    await inLab((lab) => ENGINES[name].run(lab, images))
  }
})
// After a failed step, others may still be waiting for machines that are gone.
process.exit()
