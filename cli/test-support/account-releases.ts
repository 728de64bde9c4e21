// The releases of an app, chosen by `?release=` in the URL of this module.

import { Actor, unique } from 'actor-mesh'

const release = new URL(import.meta.url).searchParams.get('release')

class InEuros extends Actor {
  static readonly indexes = { email: unique((s) => s.email) }
  override state = { email: '' as string | null, euros: 0 }
  open(email: string | null, euros: number): void {
    this.state = { email, euros }
  }
  balance(): string {
    return `${this.state.euros} euros`
  }
}

/** It fails for an account without an address. */
class InLowerCase extends InEuros {
  static override readonly indexes = { email: unique((s) => s.email.toLowerCase()) }
}

class InCents extends Actor {
  static readonly indexes = InEuros.indexes
  static readonly version = 1
  static migrate({ email, euros }: InEuros['state']): InCents['state'] {
    if (release === 'broken' || euros < 0) throw new Error('no such amount')
    return { email, cents: euros * 100 }
  }
  static downgrade({ email, cents }: InCents['state']): InEuros['state'] {
    return { email, euros: cents / 100 }
  }
  override state = { email: '' as string | null, cents: 0 }
  open(email: string | null, euros: number): void {
    this.state = { email, cents: euros * 100 }
  }
  balance(): string {
    return `${this.state.cents} cents`
  }
}

export const Account = release === 'euros' ? InEuros : release === 'lower case' ? InLowerCase : InCents
