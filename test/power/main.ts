// `npm run test:power`: cuts the power of real peers on real file systems, and checks that they keep what they have answered.
//
//     --seed <number>   decides the flushes, the machines and the tears. Real processes never repeat their timing exactly.
//     --on <name>       only this file system
//     --story <words>   only the stories of stories.ts that have these words in their names
//     --images <count>  crash images for each story and file system (images.ts)
//     --cuts <count>    cuts of a cluster for each story and file system, and four times as many in cheap stories (cuts.ts)
//
// - [rig-leaves-nothing] The rig is the first process of its own namespaces for processes, mounts and the network. However
//   it ends, the kernel ends its processes and drops its mounts, and with them their loop devices.

import { spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { withSystemPath } from '../../testnet/packets/namespace.ts'
import { installed, LAST_RELEASE, PRESENT } from '../releases/installed.ts'
import { FILE_SYSTEMS, missingFor } from './needs.ts'
import type { Plan } from './rig.ts'
import { STORIES } from './stories.ts'

function refuse(why: string): never {
  console.error(why)
  process.exit(2)
}

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: `${randomInt(2 ** 32)}` },
    on: { type: 'string' },
    story: { type: 'string', default: '' },
    images: { type: 'string', default: '34' },
    cuts: { type: 'string', default: '2' },
  },
})

function numberOf(name: 'seed' | 'images' | 'cuts'): number {
  const number = Number(values[name])
  if (!/^\d+$/.test(values[name]) || number >= 2 ** 32) refuse(`--${name} takes a whole number below 2^32.`)
  return number
}

const plan: Plan = {
  seed: numberOf('seed'),
  fileSystems: FILE_SYSTEMS.filter((name) => name === (values.on ?? name)),
  story: values.story,
  images: numberOf('images'),
  cuts: numberOf('cuts'),
}
if (plan.fileSystems.length === 0) refuse(`--on takes one of ${FILE_SYSTEMS.join(', ')}.`)
const names = STORIES.map(({ name }) => name)
if (!names.some((name) => name.includes(plan.story))) refuse(`--story takes words from: ${names.join('; ')}.`)
const missing = missingFor(plan.fileSystems)
if (missing.length > 0)
  refuse(
    `This needs ${missing.join(', ')}. "Power cuts" in CONTRIBUTING.md says how to install the programs.`,
  )

await installed(LAST_RELEASE) // The rig has no network to do that.

const isolated = ['--net', '--mount', '--pid', '--mount-proc', '--fork', '--kill-child'] // [rig-leaves-nothing]
const rig = [process.execPath, join(import.meta.dirname, 'rig.ts'), JSON.stringify(plan)]
const env = withSystemPath({
  NODE_COMPILE_CACHE: join(PRESENT, 'node_modules/.cache/compiled'),
  ...process.env,
})
const { status } = spawnSync('setpriv', ['--pdeathsig', 'KILL', 'unshare', ...isolated, ...rig], {
  env,
  stdio: 'inherit',
})
process.exit(status ?? 1)
