// Runs one input, and says what was wrong with the way its decoder behaved.

import { getHeapStatistics } from 'node:v8'
import { Coverage } from './coverage.ts'
import type { Target } from './target.ts'

/** Decoding takes well under a microsecond for each byte. The limits leave room for a slow machine. */
const mostMs = (bytes: number): number => 50 + bytes / 250
/** An empty Map takes one byte of CBOR, and about 200 in memory. */
const mostMemory = (bytes: number): number => 4 * 1024 * 1024 + 512 * bytes
/** An input is too expensive only if it is so this many times in a row. */
const CONFIRMATIONS = 3

/** None of them has an enumerable property, unless an input gave it one. */
const SHARED: readonly object[] = [Object, Array, Function, String, Map, Set, Date, Error, Uint8Array].map(
  ({ prototype }) => prototype,
)

export interface Fault {
  readonly kind: 'error' | 'wrong' | 'pollution' | 'time' | 'memory' | 'hang' | 'crash'
  readonly detail: string
  /** Faults of one kind and place count as one. */
  readonly place?: string | undefined
}

function memory(): number {
  const { used_heap_size, external_memory } = getHeapStatistics()
  return used_heap_size + external_memory
}

function processorMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

function thrown(kind: Fault['kind'], error: unknown): Fault {
  const place = /((?:mesh|checkpoint|node|test)\/[\w/.-]+\.ts:\d+)/.exec(
    String((error as Error | null)?.stack),
  )?.[1]
  return { kind, detail: String(error).replace(/\s+/g, ' ').slice(0, 300), place }
}

async function attempt(target: Target, bytes: Buffer): Promise<{ value: unknown } | { error: unknown }> {
  try {
    return { value: await target.read(bytes) }
  } catch (error) {
    return { error }
  }
}

/** The least that the input costs in several runs. It uses processor time, which a busy machine does not stretch. */
async function tooExpensive(target: Target, input: Buffer): Promise<Fault | undefined> {
  const size = input.length
  let [ms, used] = [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY]
  for (let run = 0; run < CONFIRMATIONS; run++) {
    const bytes = Buffer.from(input)
    gc!({ type: 'minor' })
    const [msBefore, usedBefore] = [processorMs(), memory()]
    await attempt(target, bytes)
    ms = Math.min(ms, processorMs() - msBefore)
    used = Math.min(used, memory() - usedBefore)
    if (ms <= mostMs(size) && used <= mostMemory(size)) return undefined
  }
  return used > mostMemory(size)
    ? { kind: 'memory', detail: `${input.length} bytes took ${Math.round(used / 1024 / 1024)} MiB` }
    : { kind: 'time', detail: `${input.length} bytes took ${Math.round(ms)} ms` }
}

function pollution(): Fault | undefined {
  for (const shared of SHARED)
    for (const key of Object.keys(shared)) {
      Reflect.deleteProperty(shared, key)
      return { kind: 'pollution', detail: `the prototype of ${shared.constructor.name} got "${key}"` }
    }
  return undefined
}

/** `isNew`: the input took a branch that no earlier one took, or took it far more often. */
export async function judge(
  target: Target,
  input: Buffer,
  coverage: Coverage,
): Promise<{ readonly isNew: boolean; readonly fault: Fault | undefined }> {
  const bytes = Buffer.from(input) // a decoder may change its bytes
  const size = input.length
  Coverage.reset()
  const [began, usedBefore] = [performance.now(), memory()]
  const outcome = await attempt(target, bytes)
  const isSuspect = performance.now() - began > mostMs(size) || memory() - usedBefore > mostMemory(size)
  const isNew = coverage.add()
  const fault = pollution() ?? (isSuspect ? await tooExpensive(target, input) : undefined)
  if (fault !== undefined) return { isNew, fault }
  if ('error' in outcome) {
    const isDocumented = target.refusal !== undefined && outcome.error instanceof target.refusal
    return { isNew, fault: isDocumented ? undefined : thrown('error', outcome.error) }
  }
  try {
    target.check?.(outcome.value, bytes)
    return { isNew, fault: undefined }
  } catch (error) {
    return { isNew, fault: thrown('wrong', error) }
  }
}
