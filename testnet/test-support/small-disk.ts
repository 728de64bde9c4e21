// A small, real file system that ends with its test.

import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, rmSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'

const MIB = 2 ** 20

/** Needs Linux and root. `unshare -rm npx vitest …` is enough for that. */
export const canMount = (): boolean =>
  process.getuid?.() === 0 &&
  spawnSync('unshare', ['--mount', 'mount', '-t', 'tmpfs', 'tmpfs', '/mnt']).status === 0

export class SmallDisk {
  readonly path: string
  #files = 0

  constructor(path: string, mib: number) {
    this.path = path
    mkdirSync(path, { recursive: true })
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${mib}m,mode=700`, 'tmpfs', path])
    onTestFinished(() => void execFileSync('umount', ['-l', path]))
  }

  get freeMib(): number {
    const { bavail, bsize } = statfsSync(this.path)
    return (bavail * bsize) / MIB
  }

  resize(mib: number): void {
    execFileSync('mount', ['-o', `remount,size=${mib}m`, this.path])
  }

  /** Another program writes until the disk has not a byte left. */
  occupy(): void {
    spawnSync('dd', ['if=/dev/zero', `of=${join(this.path, `foreign-${this.#files++}`)}`, 'bs=1M'])
  }

  /** Deletes what {@link occupy} has written. */
  vacate(): void {
    while (this.#files > 0) rmSync(join(this.path, `foreign-${--this.#files}`), { force: true })
  }
}
