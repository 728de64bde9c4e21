// The upgrade of register-v1.ts, and the way back.

import { Actor } from 'actor-mesh'

interface Entries {
  entries: { token: string }[]
}

export class Register extends Actor<Entries> {
  static readonly version = 1
  static readonly migrateWork = { 0: 'unchanged' }
  static migrate({ tokens }: { tokens: string[] }): Entries {
    return { entries: tokens.map((token) => ({ token })) }
  }
  static downgrade({ entries }: Entries): { tokens: string[] } {
    return { tokens: entries.map(({ token }) => token) }
  }
  override state: Entries = { entries: [] }
  add(token: string): { readonly by: string } {
    this.state.entries.push({ token })
    return { by: this.context.peer }
  }
  all(): readonly string[] {
    return this.state.entries.map(({ token }) => token)
  }
  count(): number {
    return this.state.entries.length
  }
}
