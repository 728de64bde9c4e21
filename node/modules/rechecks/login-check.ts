// Joins a gateway and the adapter of a login library, which know nothing of each other. While the app's `user` runs, the adapter notes
// whose records it reads. When one of those users loses a login, the adapter announces that, and the gateway asks `user` again.

import { AsyncLocalStorage } from 'node:async_hooks'
import type { ActorContext } from '../../api/actor.ts'
import { LOGIN_COOKIE } from '../../api/login-cookie.ts'
import { RecheckLog, subjectOf } from './recheck-log.ts'

const running = new AsyncLocalStorage<LoginCheck>()

/** One run of a gateway's `user`. */
export class LoginCheck {
  /** The name of the cookie that pages can read, and whose value changes with each login. */
  static readonly COOKIE = LOGIN_COOKIE

  /** The library's ID of a user need not be the one that `user` returns. */
  readonly subjects = new Set<string>()
  /** The library was asked, and it keeps {@link LoginCheck.COOKIE} up to date. */
  marksLogins = false

  /** Undefined outside of a gateway's `user`. */
  static get current(): LoginCheck | undefined {
    return running.getStore()
  }

  /** In the method that ends a login of this user. The send is part of that method's change, so no crash can lose it. */
  static announceEnd(context: ActorContext, userId: string): void {
    void context.actor(RecheckLog, 'all').send.add(subjectOf(userId))
  }

  run<Result>(user: () => Result): Result {
    return running.run(this, user)
  }

  reliesOn(userId: string): void {
    this.subjects.add(subjectOf(userId))
  }
}
