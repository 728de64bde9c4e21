import Link from 'next/link'
import type { ReactNode } from 'react'
import { signOut } from '../actions'
import { Form } from '../form'
import { requireUser } from '../user'
import { Account } from './account'

export default async function Layout({ children }: { children: ReactNode }) {
  const user = await requireUser()
  return (
    <>
      <header>
        <Link href="/" className="brand">
          Tracker
        </Link>
        <Account user={user} />
        <Link href="/settings">Settings</Link>
        <Form action={signOut} button="Sign out" className="quiet" />
      </header>
      <main>{children}</main>
    </>
  )
}
