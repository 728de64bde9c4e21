import { deleteAccount } from '../../actions'
import { Form } from '../../form'
import { requireUser } from '../../user'
import { Webhook } from './webhook'

export default async function Page() {
  return (
    <>
      <section className="card stack">
        <h2>Webhook</h2>
        <p>It gets a signed POST when a ticket is opened or closed, and the nightly report.</p>
        <Webhook user={await requireUser()} />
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
        <p>This deletes your address and all your tickets. It cannot be undone.</p>
        <Form action={deleteAccount} button="Delete my account" className="row danger">
          <input name="password" type="password" aria-label="Password" placeholder="Your password" required />
        </Form>
      </section>
    </>
  )
}
