import Link from 'next/link'
import { enter } from '../actions'
import { Form } from '../form'

export default async function Login({ searchParams }: PageProps<'/login'>) {
  const isNew = 'new' in (await searchParams)
  return (
    <main className="login">
      <h1 className="brand">Tracker</h1>
      <Form key={String(isNew)} action={enter} button={isNew ? 'Sign up' : 'Sign in'} className="card stack">
        {isNew && <input type="hidden" name="new" />}
        <label>
          Email
          <input name="email" type="email" autoComplete="username" required />
        </label>
        <label>
          Password
          <input
            name="password"
            type="password"
            autoComplete={isNew ? 'new-password' : 'current-password'}
            minLength={10}
            required
          />
        </label>
      </Form>
      {isNew ? (
        <Link href="/login">I have an account</Link>
      ) : (
        <Link href="/login?new">Create an account</Link>
      )}
    </main>
  )
}
