// The upgrade of book-v1.ts. It kills its own process in the middle of a migration, once for each file `<where>.armed`
// in the directory from its URL, and then leaves the file `<where>.struck` there.

import { renameSync } from 'node:fs'
import { join } from 'node:path'
import { Actor } from 'actor-mesh'

const dir = new URL(import.meta.url).searchParams.get('dir')!
/** First lines of the books that were migrated here and have no object yet. */
const migrated = new Set<string>()

function strike(where: 'migrate' | 'onActivate'): void {
  try {
    renameSync(join(dir, `${where}.armed`), join(dir, `${where}.struck`))
  } catch {
    return // the file was used already
  }
  process.kill(process.pid, 'SIGKILL')
}

interface Written {
  lines: string[]
  migrations: number
}

export class Book extends Actor<Written> {
  static readonly options = { idleMs: 0 }
  static readonly version = 1
  /** Changes a state that was already migrated in another way, so that a second migration is noticed. */
  static migrate(state: Partial<Written> & { lines: string[] }): Written {
    strike('migrate')
    migrated.add(state.lines[0]!)
    return { lines: state.lines.map((line) => `${line}!`), migrations: (state.migrations ?? 0) + 1 }
  }
  override state: Written = { lines: [], migrations: 0 }
  /** Runs in the same turn as the migration, so the record of the new state is at most on its way, and not acknowledged. */
  protected override onActivate(): void {
    if (migrated.delete(this.context.name)) strike('onActivate')
  }
  add(line: string): readonly string[] {
    this.state.lines.push(line)
    return this.state.lines
  }
  all(): Written {
    return this.state
  }
}
