'use client'

import { useRouter } from 'next/navigation'
import { useState } from 'react'
import { auth } from './client'
import { type Fields, Form } from './form'

export function Login() {
  const router = useRouter()
  const [isNew, setIsNew] = useState(false)
  async function enter({ name, email, password }: Fields) {
    await (isNew ? auth.signUp.email({ name, email, password }) : auth.signIn.email({ email, password }))
    router.refresh()
  }
  return (
    <main className="login">
      <h1 className="brand">Tracker</h1>
      <Form key={String(isNew)} action={enter} button={isNew ? 'Sign up' : 'Sign in'} className="card stack">
        {isNew && (
          <label>
            Name
            <input name="name" autoComplete="name" maxLength={60} required />
          </label>
        )}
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
      <p className="quiet">
        <button type="button" onClick={() => setIsNew(!isNew)}>
          {isNew ? 'I have an account' : 'Create an account'}
        </button>
      </p>
    </main>
  )
}
