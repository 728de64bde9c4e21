// One room. If a peer is lost, the client sends its calls again, and the watch and the connection continue.

import type { Client } from 'actor-mesh/client'
import { useConnection, useWatch } from 'actor-mesh/react'
import { type SubmitEvent, useEffect, useState } from 'react'
import type { Api } from '../server.ts'

export function Room({ client, name, user }: { client: Client<Api>; name: string; user: string }) {
  const [draft, setDraft] = useState('')
  const [sending, setSending] = useState(0)
  const [failure, setFailure] = useState<Error>()

  const room = client.actor('Room', name)
  const { value, live, error } = useWatch(room.watch.view())
  const tab = useConnection(room)
  const isTyping = draft !== ''
  // Also after a failover, which can lose a message, and for a new connection, which has no data yet.
  useEffect(() => void tab.send({ typing: isTyping }), [isTyping, tab.send, tab.resumes, tab.restarts])

  async function send(event: SubmitEvent) {
    event.preventDefault()
    setDraft('')
    setFailure(undefined)
    setSending((count) => count + 1)
    await room.say(draft).catch(setFailure)
    setSending((count) => count - 1)
  }

  // One user can have several tabs.
  const here = [...new Set(value?.here.map(({ nickname }) => nickname))].sort()
  const typing = here.filter(
    (who) => who !== user && value?.here.some((each) => each.nickname === who && each.typing),
  )
  const news = sending > 0 ? 'Sending…' : typing.map((who) => `${who} is typing…`).join(' ')

  return (
    <main>
      <header>
        <h2># {name}</h2>
        <span className={live ? 'status live' : 'status'}>{live ? 'live' : 'connecting'}</span>
        {here.map((who) => (
          <Avatar key={who} user={who} />
        ))}
      </header>
      <div className="history" role="log">
        {value?.messages.length === 0 && <p className="empty">Nobody has said anything yet.</p>}
        <ol>
          {value?.messages.map(({ n, from, text, at }) => (
            <li key={n} className={from === user ? 'mine' : undefined}>
              <Avatar user={from} />
              <div>
                <small>
                  {from} · {at.toLocaleTimeString([], { timeStyle: 'short' })}
                </small>
                <p>{text}</p>
              </div>
            </li>
          ))}
        </ol>
      </div>
      <output>{(error ?? failure)?.message ?? news}</output>
      <form onSubmit={send}>
        <input
          aria-label="Message"
          placeholder={`Write to #${name}`}
          maxLength={2000}
          value={draft}
          onChange={(event) => setDraft(event.target.value)}
        />
        <button type="submit" disabled={draft.trim() === ''}>
          Send
        </button>
      </form>
    </main>
  )
}

export function Avatar({ user }: { user: string }) {
  const hue = [...user].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 360, 0)
  return (
    <span className="avatar" title={user} style={{ background: `oklch(0.6 0.13 ${hue})` }}>
      {user[0]}
    </span>
  )
}
