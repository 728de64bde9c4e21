'use client'

import { useWatch } from 'actor-mesh/react'
import { useRouter } from 'next/navigation'
import { use } from 'react'
import { client } from '@/app/client'
import { type Fields, Form } from '@/app/form'
import { Time } from '@/app/time'
import { Waiting } from '@/app/waiting'

export default function Ticket({ params }: PageProps<'/teams/[team]/[number]'>) {
  const router = useRouter()
  const { team, number } = use(params)
  const ticket = client.actor('Ticket', `${team}_${number}`)
  const { value, error } = useWatch(ticket.watch.view())
  if (!value) return <Waiting error={error} />

  const isOpen = value.status === 'open'
  const comment = ({ text }: Fields, idempotencyKey: string) => ticket.with({ idempotencyKey }).comment(text)
  const remove = () => ticket.delete().then(() => router.replace(`/teams/${team}`))
  const rename = async () => {
    const title = prompt('A new title', value.title)
    if (title) await ticket.rename(title)
  }
  return (
    <>
      <section className="card title">
        <div>
          <h2>{value.title}</h2>
          <span className={`tag ${value.priority}`}>{value.priority}</span>{' '}
          <small>
            by {value.userName}, {value.status} since <Time at={value.since} />
          </small>
        </div>
        <Form action={rename} button="Rename" className="quiet" />
        <Form action={remove} button="Delete" ask="Delete this ticket and its comments?" className="quiet" />
        <Form
          action={() => ticket.setStatus(isOpen ? 'closed' : 'open')}
          button={isOpen ? 'Close' : 'Reopen'}
        />
      </section>
      {value.comments.map(({ userName, at, text }, n) => (
        <article key={n} className="card">
          <b>{userName}</b> <Time at={at} />
          <p>{text}</p>
        </article>
      ))}
      <Form action={comment} button="Send" className="row">
        <input name="text" aria-label="Comment" placeholder="Write a comment" maxLength={2000} required />
      </Form>
    </>
  )
}
