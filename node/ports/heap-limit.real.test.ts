import { execFile, spawnSync } from 'node:child_process'
import { totalmem } from 'node:os'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const MIB = 2 ** 20
const urlOf = (path: string): string => JSON.stringify(import.meta.resolve(path))

/** Shows its command a limit of `$0` bytes in the files of both versions of cgroups, where Node.js looks for it. */
const CONTAINER = `
  mount -t tmpfs none /sys/fs/cgroup && cd /sys/fs/cgroup || exit
  for group in . memory $(cut -d: -f3 /proc/self/cgroup | sed 's|^|.|'); do
    mkdir -p "$group"
    for file in max high limit_in_bytes soft_limit_in_bytes; do echo "$0" > "$group/memory.$file"; done
  done
  exec "$@"`
const NAMESPACES = ['--map-root-user', '--mount']
const hasContainers = spawnSync('unshare', [...NAMESPACES, 'sh', '-c', CONTAINER, '1', 'true']).status === 0

/** Runs a module in a new Node.js, and returns the JSON that it prints. */
async function run(
  program: string,
  flags: string,
  containerMiB?: number,
  NODE_OPTIONS = '',
): Promise<unknown> {
  const node = [process.execPath, ...flags.split(' ').filter(Boolean), '--input-type=module', '-e', program]
  const [file, ...args] = containerMiB
    ? ['unshare', ...NAMESPACES, 'sh', '-c', CONTAINER, `${containerMiB * MIB}`, ...node]
    : node
  return JSON.parse(
    (await promisify(execFile)(file!, args, { env: { ...process.env, NODE_OPTIONS } })).stdout,
  )
}

const LIMIT = `import(${urlOf('./heap-limit.ts')}).then(({ heapLimit }) => console.log(heapLimit() / ${MIB}))`

const BOUNDS = `
  import { heapLimit } from ${urlOf('./heap-limit.ts')}
  import { memoryBudget } from ${urlOf('../limits/memory-budget.ts')}
  const limits = { container: process.constrainedMemory(), machine: Infinity, heap: heapLimit() }
  const budget = memoryBudget(undefined, limits)
  console.log(JSON.stringify([budget.bytes, limits.heap, budget.limits.stateBytes].map((bytes) => bytes / ${MIB})))`

const ADVISED = '--max-semi-space-size=8 --heap-growing-percent=70'

test.for<[number, string, number[]]>([
  [256, '', [192, 256, 24]],
  [512, '--heap-growing-percent=70', [384, 256, 48]],
  [768, '', [576, 384, 72]],
  [1024, '--heap-growing-percent=70', [768, 512, 96]],
  [2048, '', [1536, 1024, 192]],
  [2048, ADVISED, [1536, 1024, 192]],
  [1024, '--max-old-space-size=320 --max-old-space-size-percentage=75', [768, 768, 96]],
])(
  '[heap-limit-is-asked]: the budget, heap and state in a container of %i MiB %s',
  async ([mib, flags, bounds], { skip }) => {
    skip(!hasContainers || totalmem() <= mib * MIB, 'it needs namespaces, and a larger machine')
    expect(await run(BOUNDS, flags, mib)).toEqual(bounds)
  },
)

test.each([
  ['--max-old-space-size=320', ''],
  [ADVISED, '--max_old_space_size=320'],
  ['--max-old-space-size=320', '--max-old-space-size=900'],
  ['--max-heap-size=344 --max-semi-space-size=6', ''],
  ['--max-old-space-size=320 --permission --allow-fs-read=*', ''],
])('[heap-limit-is-asked]: the flags "%s" with NODE_OPTIONS "%s" give 320 MiB', async (flags, options) => {
  expect(await run(LIMIT, flags, undefined, options)).toBe(320)
})

test('[heap-limit-is-asked]: a thread has its own limit', async () => {
  const options = '{ eval: true, execArgv: [], resourceLimits: { maxOldGenerationSizeMb: 100 } }'
  expect(await run(`new worker_threads.Worker(${JSON.stringify(LIMIT)}, ${options})`, '')).toBe(100)
})

/** Fills the heap for as long as there is room for large things. */
const FILL = `
  import { hasHeapFor } from ${urlOf('./heap.ts')}
  import { decodeValue } from ${urlOf('../web/http/decode.ts')}
  const kept = []
  while (hasHeapFor(2 * ${MIB})) kept.push(new Array(${MIB / 8}).fill(0.5))
  const passes = (value) => Promise.try(decodeValue, JSON.stringify(value), 'json', ${MIB}).then(() => true, () => false)
  const [text, objects] = [await passes(['x'.repeat(100_000)]), await passes(Array(100_000).fill({}))]
  console.log(JSON.stringify({ keptMiB: kept.length, text, objects }))`

test.for<[string, number | undefined, number]>([
  ['', 512, 180],
  ['--max-heap-size=200', undefined, 100],
])(
  '[full-heap-admits-nothing-large]: a process with "%s" uses its heap, and lives',
  async ([flags, mib, leastMiB], { skip }) => {
    skip(mib !== undefined && !hasContainers, 'it needs namespaces')
    const { keptMiB, ...passes } = (await run(FILL, flags, mib)) as { keptMiB: number }
    expect(keptMiB).toBeGreaterThan(leastMiB)
    expect(passes).toEqual({ text: true, objects: false })
  },
)
