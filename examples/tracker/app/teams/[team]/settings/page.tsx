'use client'

import { useWatch } from 'actor-mesh/react'
import { useRouter } from 'next/navigation'
import { use } from 'react'
import { client } from '@/app/client'
import { Form } from '@/app/form'
import { useUserId } from '@/app/session'
import { Waiting } from '@/app/waiting'

export default function Settings({ params }: PageProps<'/teams/[team]/settings'>) {
  const router = useRouter()
  const me = useUserId()
  const id = use(params).team
  const team = client.actor('Team', id)
  const { value, error } = useWatch(team.watch.view())
  if (!value) return <Waiting error={error} />

  const { members, owner, invitation, webhook } = value
  const leave = () => team.removeMember(me).then(() => router.replace('/'))
  const remove = () => team.delete().then(() => router.replace('/'))
  return (
    <>
      <section className="card stack">
        <h2>Members</h2>
        {members.map(({ user, userName }) => (
          <div key={user} className="title">
            <p>
              {userName} {user === owner && <span className="tag">owner</span>}
            </p>
            {user === me && members.length > 1 && (
              <Form action={leave} button="Leave" ask="Leave this team?" className="quiet" />
            )}
            {user !== me && owner === me && (
              <Form action={() => team.removeMember(user)} button="Remove" className="quiet" />
            )}
          </div>
        ))}
        {invitation && (
          <label>
            Anybody with this link can join. It changes when a member goes.
            <input readOnly value={`${location.origin}/join/${id}/${invitation}`} />
          </label>
        )}
      </section>
      {owner === me && (
        <>
          <section className="card stack">
            <h2>Webhook</h2>
            <p>It gets a signed POST when a ticket is opened or closed, and the nightly report.</p>
            {webhook ? (
              <Form action={() => team.setWebhook(null)} button="Turn off" className="row quiet">
                <dl>
                  <dt>URL</dt>
                  <dd>{webhook.url}</dd>
                  <dt>Secret</dt>
                  <dd>{webhook.secret}</dd>
                </dl>
              </Form>
            ) : (
              <Form action={({ url }) => team.setWebhook(url)} button="Save" className="row">
                <input
                  name="url"
                  type="url"
                  aria-label="URL"
                  placeholder="https://example.com/hooks"
                  required
                />
              </Form>
            )}
          </section>
          <section className="card stack">
            <h2>This team</h2>
            <Form action={({ name }) => team.rename(name)} button="Rename" className="row">
              <input name="name" aria-label="Name" placeholder="A new name" maxLength={60} required />
            </Form>
            <Form
              action={remove}
              button="Delete the team"
              ask="Delete the team and all its tickets?"
              className="danger"
            />
          </section>
        </>
      )}
    </>
  )
}
