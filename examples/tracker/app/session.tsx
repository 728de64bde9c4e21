'use client'

import { useWatch } from 'actor-mesh/react'
import Link from 'next/link'
import { useRouter } from 'next/navigation'
import { createContext, type ReactNode, use, useEffect } from 'react'
import { auth, client } from './client'
import { Form } from './form'

const UserId = createContext('')
export const useUserId = () => use(UserId)

/** Shows who is signed in, and whether the page is live. It gives way to the login when the session has ended. */
export function Session({ user, children }: { user: string; children: ReactNode }) {
  const router = useRouter()
  useEffect(() => {
    auth.getSession().catch(() => {}) // Each visit prolongs the session, which only Better Auth's own routes can do.
  }, [])
  const { value, live, error } = useWatch(client.actor('Person', user).watch.view())
  useEffect(() => {
    if (error?.status === 401 || error?.status === 403) router.refresh()
  }, [error, router])

  return (
    <UserId value={user}>
      <header>
        <Link href="/" className="brand">
          Tracker
        </Link>
        <Link
          href="/account"
          className={live ? 'account live' : 'account'}
          title={live ? 'Live' : 'Connecting'}
        >
          {value?.name}
        </Link>
        <Form action={() => auth.signOut().then(router.refresh)} button="Sign out" className="quiet" />
      </header>
      <main>{children}</main>
    </UserId>
  )
}
