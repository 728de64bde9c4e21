// The class before its upgrade to book-v2.ts.

import { Actor } from 'actor-mesh'

export class Book extends Actor<{ lines: string[] }> {
  /** So each new host starts it without a call. */
  static readonly options = { idleMs: 0 }
  override state = { lines: [] as string[] }
  add(line: string): readonly string[] {
    this.state.lines.push(line)
    return this.state.lines
  }
}
