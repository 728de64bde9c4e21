// The jobs of a host with accounts, in two releases. The second has cents, a token, and addresses without capitals.

import { randomUUID } from 'node:crypto'
import { Actor, unique } from '../../node/index.ts'
import { type HostOptions, start as startWith } from '../day/host.ts'

export { backup, invite, leave, migrate, sample } from '../day/host.ts'

export const SECOND = 'second'

class First extends Actor {
  static readonly indexes = { email: unique((s: { email: string }) => s.email) }
  override state = { email: '', about: '', euros: 0, logins: 0 }
  open(email: string, about: string, euros: number): void {
    this.state = { email, about, euros, logins: 0 }
  }
  /** Both return the credit in cents. */
  logIn(): number {
    this.state.logins++
    return 100 * this.state.euros
  }
}

class Second extends Actor {
  static readonly indexes = { email: unique((s: { email: string }) => s.email.toLowerCase(), { version: 1 }) }
  static readonly version = 1
  static readonly migrateWork = { 0: 'unchanged' }
  static readonly migrate = ({ euros, ...rest }: First['state']) => ({ ...rest, cents: 100 * euros })
  override state = { email: '', about: '', cents: 0, logins: 0, token: randomUUID() }
  open(email: string, about: string, euros: number): void {
    Object.assign(this.state, { email, about, cents: 100 * euros })
  }
  logIn(): number {
    this.state.logins++
    return this.state.cents
  }
}

export const start = (options: HostOptions): Promise<void> =>
  startWith(options, { Account: options.release === SECOND ? Second : First })
