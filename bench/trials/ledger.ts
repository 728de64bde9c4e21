// The actor of damaged-files.ts.

import { randomBytes } from 'node:crypto'
import { Actor } from '../../node/index.ts'

export class Ledger extends Actor<{ tokens: string[]; padding: string }> {
  static readonly options = { methods: { tokens: { read: true } } }
  override state = { tokens: [] as string[], padding: '' }

  /** Writes a record of about that many bytes. The size decides in which files it is stored. */
  add(token: string, bytes: number): void {
    this.state.tokens.push(token)
    this.state.padding = randomBytes(bytes / 2).toString('hex')
  }

  tokens(): readonly string[] {
    return this.state.tokens
  }
}
