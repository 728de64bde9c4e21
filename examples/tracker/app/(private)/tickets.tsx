'use client'

import { useWatch } from 'actor-mesh/react'
import Link from 'next/link'
import { useState } from 'react'
import type { Priority, Status } from '@/server/actors'
import { client } from '../client'
import { Form } from '../form'
import { Time } from './time'

export function Tickets({ user }: { user: string }) {
  const [status, setStatus] = useState<Status>('open')
  const counts = {
    open: useWatch(client.list('tickets', 'open').watchCount()).value,
    closed: useWatch(client.list('tickets', 'closed').watchCount()).value,
  }
  const report = useWatch(client.actor('User', user).watch.profile()).value?.report
  const open = (fields: FormData, key: string) =>
    client
      .actor('Ticket', `${user}_${key}`)
      .open(fields.get('title') as string, fields.get('priority') as Priority)

  return (
    <>
      <Form action={open} button="Add" className="row">
        <input name="title" aria-label="Title" placeholder="What needs doing?" maxLength={120} required />
        <select name="priority" aria-label="Priority" defaultValue="normal">
          <option>low</option>
          <option>normal</option>
          <option>urgent</option>
        </select>
      </Form>
      <section className="card list">
        <nav>
          {(['open', 'closed'] as const).map((tab) => (
            <button key={tab} type="button" aria-pressed={tab === status} onClick={() => setStatus(tab)}>
              {tab} <span>{counts[tab]}</span>
            </button>
          ))}
        </nav>
        <Pages key={status} status={status} />
      </section>
      {report && (
        <p className="hint report">
          Report of <Time at={report.at} />: {report.closed} closed in a day, {report.open} still open.
        </p>
      )}
    </>
  )
}

function Pages({ status }: { status: Status }) {
  const [cursors, setCursors] = useState<string[]>([])
  const { value: page, error } = useWatch(
    client.list('tickets', status).watch({ limit: 10, after: cursors.at(-1) }),
  )
  if (!page) return <p className="hint">{error?.message ?? 'Loading…'}</p>
  const { rows, next } = page
  return (
    <>
      {rows.length === 0 && <p className="hint">No {status} tickets here.</p>}
      <ul>
        {rows.map(({ name, value }) => (
          <li key={name}>
            <input
              type="checkbox"
              aria-label={`${status === 'open' ? 'Close' : 'Reopen'} ${value.title}`}
              checked={status === 'closed'}
              onChange={() => client.actor('Ticket', name).setStatus(status === 'open' ? 'closed' : 'open')}
            />
            <Link href={`/tickets/${name}`} prefetch={false}>
              {value.title}
            </Link>
            {value.notes > 0 && <small>{value.notes === 1 ? '1 note' : `${value.notes} notes`}</small>}
            <span className={`tag ${value.priority}`}>{value.priority}</span>
            <Time at={value.since} />
          </li>
        ))}
      </ul>
      {(next || cursors.length > 0) && (
        <footer className="quiet">
          <button
            type="button"
            disabled={cursors.length === 0}
            onClick={() => setCursors(cursors.slice(0, -1))}
          >
            Newer
          </button>
          <small>Page {cursors.length + 1}</small>
          <button type="button" disabled={!next} onClick={() => next && setCursors([...cursors, next])}>
            Older
          </button>
        </footer>
      )}
    </>
  )
}
