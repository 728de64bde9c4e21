'use client'

import { useWatch } from 'actor-mesh/react'
import Link from 'next/link'
import { use, useState } from 'react'
import { client } from '@/app/client'
import { type Fields, Form } from '@/app/form'
import { Waiting } from '@/app/waiting'
import type { Priority, Status } from '@/server/teams'

export default function Tickets({ params }: PageProps<'/teams/[team]'>) {
  const team = client.actor('Team', use(params).team)
  const [{ status, cursors }, show] = useState({ status: 'open' as Status, cursors: [] as string[] })
  const { value: list, error } = useWatch(team.watch.tickets(status, cursors.at(-1)))
  const next = list?.next
  const open = ({ title, priority }: Fields, idempotencyKey: string) =>
    team.with({ idempotencyKey }).openTicket(title, priority as Priority)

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
            <button
              key={tab}
              type="button"
              aria-pressed={tab === status}
              onClick={() => show({ status: tab, cursors: [] })}
            >
              {tab} <span>{list?.[tab]}</span>
            </button>
          ))}
          {list && (
            <small>
              {list.open + list.closed} of {list.quota} tickets
            </small>
          )}
        </nav>
        {!list && <Waiting error={error} />}
        {list?.tickets.length === 0 && <p className="hint">No {status} tickets here.</p>}
        <ul>
          {list?.tickets.map(({ id, title, priority, comments, userName }) => (
            <li key={id}>
              <input
                type="checkbox"
                aria-label={`${status === 'open' ? 'Close' : 'Reopen'} ${title}`}
                checked={status === 'closed'}
                onChange={() => client.actor('Ticket', id).setStatus(status === 'open' ? 'closed' : 'open')}
              />
              <Link href={`/teams/${id.replace('_', '/')}`} prefetch={false}>
                {title}
              </Link>
              {comments > 0 && <small>{comments === 1 ? '1 comment' : `${comments} comments`}</small>}
              <span className={`tag ${priority}`}>{priority}</span>
              <small>{userName}</small>
            </li>
          ))}
        </ul>
        {(next || cursors.length > 0) && (
          <footer className="quiet">
            <button
              type="button"
              disabled={cursors.length === 0}
              onClick={() => show({ status, cursors: cursors.slice(0, -1) })}
            >
              Newer
            </button>
            <small>Page {cursors.length + 1}</small>
            <button
              type="button"
              disabled={!next}
              onClick={() => next && show({ status, cursors: [...cursors, next] })}
            >
              Older
            </button>
          </footer>
        )}
      </section>
    </>
  )
}
