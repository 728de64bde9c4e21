// The memory and the processor time of a peer's process together with its workers, which are child processes.

import { readFileSync } from 'node:fs'

export interface Usage {
  /** Resident memory. */
  readonly bytes: number
  readonly processorMs: number
}

/** The unit of the processor times in /proc, on all architectures that Node.js supports. */
const TICK_MS = 10

let lastRss = 0

/** Of this process alone. */
export function ownUsage(): Usage {
  try {
    lastRss = process.memoryUsage.rss()
  } catch {
    // Linux needs a file descriptor to tell the resident memory. Without one, the last value has to do.
  }
  const { user, system } = process.cpuUsage()
  return { bytes: lastRss, processorMs: (user + system) / 1000 }
}

/** Reads the `stat` of a process or a thread from its folder in /proc. Throws on other systems than Linux. */
export function readStat(folder: string): { readonly state: string; readonly processorMs: number } {
  const line = readFileSync(`${folder}/stat`, 'latin1')
  const fields = line.slice(line.lastIndexOf(')') + 2).split(' ') // The name before the fields may contain anything.
  return { state: fields[0]!, processorMs: (Number(fields[11]) + Number(fields[12])) * TICK_MS }
}

const children = new Set<ChildUsage>()
/** The processor time of the children that have exited, which keeps the total from falling. */
let exitedMs = 0

/** Counts a child process in {@link totalUsage}. Linux tells its usage at any time. Elsewhere, its latest report counts. */
export class ChildUsage {
  readonly #folder: string
  #bytes = 0
  #processorMs = 0

  constructor(pid: number) {
    this.#folder = `/proc/${pid}`
    children.add(this)
  }

  /** Takes the result of {@link ownUsage} in the child. */
  reported({ bytes, processorMs }: Usage): void {
    this.#bytes = bytes
    this.#advanceTo(processorMs)
  }

  read(): Usage {
    try {
      // Without the pages of files: most of those are Node.js itself, which all processes share.
      const kilobytes = /^RssAnon:\s*(\d+)/m.exec(readFileSync(`${this.#folder}/status`, 'latin1'))?.[1]
      if (kilobytes !== undefined) this.#bytes = Number(kilobytes) * 1024
      this.#advanceTo(readStat(this.#folder).processorMs)
    } catch {
      // The system has no /proc, or the child has just exited.
    }
    return { bytes: this.#bytes, processorMs: this.#processorMs }
  }

  exited(): void {
    if (children.delete(this)) exitedMs += this.#processorMs
  }

  #advanceTo(processorMs: number): void {
    const moreMs = Math.max(0, processorMs - this.#processorMs)
    this.#processorMs += moreMs
    if (!children.has(this)) exitedMs += moreMs // The last report may be read after the exit.
  }
}

/** Of this process and its workers. */
export function totalUsage(): Usage {
  let { bytes, processorMs } = ownUsage()
  for (const child of children) {
    const usage = child.read()
    bytes += usage.bytes
    processorMs += usage.processorMs
  }
  return { bytes, processorMs: processorMs + exitedMs }
}
