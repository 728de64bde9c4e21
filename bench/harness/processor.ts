// Processor time and memory of other processes, as Linux counts them. Unlike wall time, they are reliable on a busy machine.

import { readdirSync, readFileSync } from 'node:fs'

/** Linux counts in hundredths of a second. */
const TICK_US = 10_000

/** Processor time so far of all threads of these processes together, in microseconds. NaN if unknown. */
export const processorUs = (processes: readonly { readonly pid?: number }[]): number =>
  processes.reduce((sum, { pid }) => sum + timeUs(`${pid}`, 11), 0)

/** The same for their main threads alone. */
export const mainThreadUs = (processes: readonly { readonly pid: number }[]): number =>
  processes.reduce((sum, { pid }) => sum + timeUs(`${pid}/task/${pid}`, 11), 0)

/** The same for all children of this process that have ended. */
export const endedChildrenUs = (): number => timeUs(`${process.pid}`, 13)

/** The same for these processes and all their descendants. */
export const familyUs = (processes: readonly { readonly pid: number }[]): number =>
  processes.reduce((sum, each) => sum + descendantsUs(each), processorUs(processes))

/** The same for the descendants of this process alone, with those that have ended and were waited for. */
export function descendantsUs({ pid: ancestor }: { readonly pid: number }): number {
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name))
  const children = Map.groupBy(pids, (pid) => fieldsOf(pid)[1])
  // A descendant may end while it is read. Its time then counts at its parent.
  const usBelow = (pid: string): number =>
    (children.get(pid) ?? []).reduce(
      (sum, child) => sum + (timeUs(child, 11) + usBelow(child) || 0),
      timeUs(pid, 13),
    )
  return usBelow(`${ancestor}`)
}

export const childrenOf = ({ pid: parent }: { readonly pid: number }): number[] =>
  readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && fieldsOf(name)[1] === `${parent}`)
    .map(Number)

/** False for a zombie, too. */
export const isRunning = ({ pid }: { readonly pid: number }): boolean =>
  (fieldsOf(`${pid}`)[0] ?? 'Z') !== 'Z'

/** The open files and sockets of these processes together. */
export const descriptorsOf = (processes: readonly { readonly pid: number }[]): number =>
  processes.reduce((sum, { pid }) => sum + readdirSync(`/proc/${pid}/fd`).length, 0)

/** The sum of the user time in this field after the name, and of the system time in the next. */
function timeUs(folder: string, field: number): number {
  const fields = fieldsOf(folder)
  return (Number(fields[field]) + Number(fields[field + 1])) * TICK_US
}

/** The fields of `stat` after the name. None for a missing process. */
function fieldsOf(folder: string): readonly string[] {
  try {
    const [, after = ''] = readFileSync(`/proc/${folder}/stat`, 'latin1').split(') ')
    return after.split(' ')
  } catch {
    return []
  }
}

/** Memory of these processes together, with shared pages counted once (PSS). NaN if unknown. */
export function memoryMiB(processes: readonly { readonly pid: number }[]): number {
  return sumIn('smaps_rollup', /Pss:\s+(\d+)/, processes) / 1024
}

/** The sum of the most memory that each of these processes has ever had. NaN if unknown. */
export function peakMemoryMiB(processes: readonly { readonly pid: number }[]): number {
  return sumIn('status', /VmHWM:\s+(\d+)/, processes) / 1024
}

/** The bytes that these processes have made their disks write so far, in whole pages. NaN if unknown. */
export function writtenBytes(processes: readonly { readonly pid: number }[]): number {
  return sumIn('io', /^write_bytes: (\d+)/m, processes)
}

function sumIn(file: string, figure: RegExp, processes: readonly { readonly pid: number }[]): number {
  try {
    const texts = processes.map(({ pid }) => readFileSync(`/proc/${pid}/${file}`, 'latin1'))
    return texts.reduce((sum, text) => sum + Number(figure.exec(text)?.[1]), 0)
  } catch {
    return Number.NaN
  }
}
