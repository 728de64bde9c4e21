// Shows the agent's state, and keeps nothing of it. So a reload or a second tab needs no code.

import { createClient } from 'actor-mesh/client'
import { useWatch } from 'actor-mesh/react'
import { useState } from 'react'
import { createRoot } from 'react-dom/client'
import type { Call } from '../model.ts'
import type { Api } from '../server.ts'

localStorage.secret ??= crypto.randomUUID()
const token: string = localStorage.secret
const digest = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(token))
const user = Array.from(new Uint8Array(digest, 0, 16), (byte) => byte.toString(16).padStart(2, '0')).join('')
const name = `${user}-${new URLSearchParams(location.search).get('chat') ?? 'demo'}`
const client = createClient<Api>({ url: '/mesh', token })
const agent = client.actor('Agent', name)

function App() {
  const { value, live, error } = useWatch(agent.watch.view())
  const [failure, setFailure] = useState<Error>()
  const report = (call: Promise<unknown>) => call.then(() => setFailure(undefined), setFailure)
  const { messages = [], status } = value ?? {}
  const busy = status === 'running' || status === 'cancelled'
  const open = busy ? messages.length - 1 : undefined

  return (
    <main>
      <header>
        <h1 title={name}>Shop agent</h1>
        <span className={live ? 'status live' : 'status'}>{live ? 'live' : 'connecting'}</span>
        <a href={`?chat=${Date.now().toString(36)}`}>New chat</a>
      </header>
      <MyChats />
      <div className="history" role="log">
        {value?.messages.length === 0 && (
          <div className="ideas">
            {['What can you do?', 'Order 42 arrived broken.'].map((text) => (
              <button key={text} type="button" className="quiet" onClick={() => report(agent.ask(text))}>
                {text}
              </button>
            ))}
          </div>
        )}
        <ol>
          {[...messages.entries()].map(([n, { from, text, calls }]) => (
            <li key={n} className={from}>
              <p aria-busy={n === open && calls.length === 0}>{text}</p>
              {calls.map((call) => (
                <Tool
                  key={call.id}
                  call={call}
                  open={n === open}
                  decide={(verdict) => report(agent.decide(call.id, verdict))}
                />
              ))}
            </li>
          ))}
        </ol>
      </div>
      <output>{(error ?? failure)?.message ?? (status === 'failed' && 'This answer has failed.')}</output>
      <form action={(form) => report(agent.ask(String(form.get('text'))))}>
        <input name="text" aria-label="Message" placeholder="Ask the agent" autoComplete="off" required />
        <button type="button" className="quiet" hidden={!busy} onClick={() => report(agent.stop())}>
          Stop
        </button>
        <button type="submit" disabled={busy}>
          Send
        </button>
      </form>
    </main>
  )
}

function MyChats() {
  const { value } = useWatch(client.list('myChats').watch({ limit: 20 }))
  return (
    <nav aria-label="My chats">
      {value?.rows.map((chat) => (
        <a
          key={chat.name}
          href={`?chat=${encodeURIComponent(chat.name.slice(user.length + 1))}`}
          aria-current={chat.name === name}
        >
          {chat.value}
        </a>
      ))}
    </nav>
  )
}

function Tool({ call, open, decide }: { call: Call; open: boolean; decide(verdict: 'yes' | 'no'): void }) {
  const asks = open && call.toolName === 'refund' && !call.verdict && !call.result
  const progress = asks ? 'Waits for your approval.' : open ? 'Working…' : 'Interrupted.'
  return (
    <div className="tool">
      <div>
        <code>
          {call.toolName} {JSON.stringify(call.input)}
        </code>
        <small>{call.result ?? progress}</small>
      </div>
      {asks && (
        <>
          <button type="button" className="quiet" onClick={() => decide('no')}>
            Refuse
          </button>
          <button type="button" onClick={() => decide('yes')}>
            Approve
          </button>
        </>
      )}
    </div>
  )
}

createRoot(document.getElementById('app')!).render(<App />)
