'use client'

import { useWatch } from 'actor-mesh/react'
import Link from 'next/link'
import { useRouter } from 'next/navigation'
import { client } from './client'
import { type Fields, Form } from './form'
import { useUserId } from './session'
import { Waiting } from './waiting'

export default function Teams() {
  const router = useRouter()
  const me = client.actor('Person', useUserId())
  const { value, error } = useWatch(me.watch.view())
  if (!value) return <Waiting error={error} />

  const create = async ({ name }: Fields, idempotencyKey: string) =>
    router.push(`/teams/${await me.with({ idempotencyKey }).createTeam(name)}`)
  return (
    <>
      <h1>Your teams</h1>
      <section className="card list">
        {value.teams.length === 0 && (
          <p className="hint">Create a team, or ask somebody for a link to theirs.</p>
        )}
        <ul>
          {value.teams.map(({ id, name }) => (
            <li key={id}>
              <Link href={`/teams/${id}`}>{name}</Link>
            </li>
          ))}
        </ul>
      </section>
      <Form action={create} button="Create" className="row">
        <input name="name" aria-label="New team" placeholder="A new team" maxLength={60} required />
      </Form>
    </>
  )
}
