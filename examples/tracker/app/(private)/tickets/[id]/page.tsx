'use client'

import { useWatch } from 'actor-mesh/react'
import { use } from 'react'
import { client } from '../../../client'
import { Form } from '../../../form'
import { Time } from '../../time'

export default function Page({ params }: PageProps<'/tickets/[id]'>) {
  const ticket = client.actor('Ticket', use(params).id)
  const { value, error } = useWatch(ticket.watch.view())
  if (error?.status === 403 || error?.status === 404) return <p className="hint">You have no such ticket.</p>
  if (!value) return <p className="hint">{error?.message ?? 'Loading…'}</p>

  const isOpen = value.status === 'open'
  const addNote = (fields: FormData, idempotencyKey: string) =>
    ticket.with({ idempotencyKey }).addNote(fields.get('note') as string)
  return (
    <>
      <section className="card title">
        <div>
          <h1>{value.title}</h1>
          <span className={`tag ${value.priority}`}>{value.priority}</span>{' '}
          <small>
            {value.status} since <Time at={value.since} />
          </small>
        </div>
        <Form
          action={() => ticket.setStatus(isOpen ? 'closed' : 'open')}
          button={isOpen ? 'Close' : 'Reopen'}
        />
      </section>
      {value.notes.map(({ at, text }, n) => (
        <article key={n} className="card">
          <p>{text}</p>
          <Time at={at} />
        </article>
      ))}
      <Form action={addNote} button="Add note" className="row">
        <input name="note" aria-label="Note" placeholder="Write a note" maxLength={2000} required />
      </Form>
    </>
  )
}
