'use client'

import { auth } from '../client'
import { Form } from '../form'

export default function Account() {
  return (
    <>
      <section className="card stack">
        <h2>Your name</h2>
        <Form action={({ name }) => auth.updateUser({ name })} button="Rename" className="row">
          <input name="name" aria-label="Name" placeholder="A new name" maxLength={60} required />
        </Form>
      </section>
      <section className="card stack">
        <h2>Export</h2>
        <p>
          <a href="/export" download>
            Download all your data
          </a>{' '}
          as JSON lines.
        </p>
      </section>
      <section className="card stack">
        <h2>Delete my account</h2>
        <p>
          This deletes your name, your address, your comments, and the teams in which you are alone. It cannot
          be undone.
        </p>
        <Form
          action={({ password }) => auth.deleteUser({ password })}
          button="Delete my account"
          className="row danger"
        >
          <input name="password" type="password" aria-label="Password" placeholder="Your password" required />
        </Form>
      </section>
    </>
  )
}
