// One actor: its live state, its history, and what can be done with it.

import { useEffect, useState } from 'preact/hooks'
import { toneOf } from './actor-table.js'
import { viewAddress } from './address.js'
import { ask } from './ask.js'
import { Confirm } from './confirm.js'
import { DeadLetters, useLetters } from './dead-letters.js'
import { History, RECORDS } from './history.js'
import { badge, html } from './html.js'
import { useAnswer, useWatch } from './mesh.js'
import { standingOf } from './standing.js'
import { Traffic } from './traffic.js'
import { Tree } from './tree.js'
import { Workflows } from './workflows.js'

/** The bar of a shorter transfer would only flicker. */
const SHOWN_TRANSFER_MS = 1000

export function Actor({ mesh, type, name }) {
  const [asked, setAsked] = useState(undefined)
  const [state, readState] = useAnswer(() => ask('state', { type, name }))
  const [history, readHistory] = useAnswer(() => ask('history', { type, name, limit: RECORDS }))
  const [explained, explain] = useAnswer(() => ask('explain', { type, name }))
  const look = () => {
    for (const read of [readState, readHistory, explain]) read()
  }
  const isLive = useWatch({ type, name }, look)
  const letters = useLetters(mesh, `${type}/${name}`)
  // An actor that does not start cannot be watched. And a call that hangs makes no record.
  useEffect(() => {
    if (document.hidden) return
    if (isLive && !state.error && !history.error) explain()
    else look()
  }, [mesh.actors])
  const title = html`<h1><a href=${viewAddress('actors', { type })}>${type}</a>/${name}</h1>`
  if (['NOT_FOUND', 'BAD_INPUT'].includes(explained.error?.code))
    return html`${title}<section class="empty">There is no such actor.</section>`
  const { status: registered, traffic, workflows } = explained.value ?? {}
  const status = registered && standingOf(mesh, registered)
  const isWaiting = status?.status === 'waiting'
  const { state: value, record, notes = [], taskQueue = [] } = state.value ?? {}
  const restart = () =>
    setAsked({
      text: `Interrupt ${type}/${name}? It resumes from its last change, and its waiting calls run then.`,
      act: () => ask('restart', { type, name, force: true }),
    })
  return html`<div class="row">${title} ${status && badge(toneOf(status.status), status.status)}</div>
    ${explained.error && !mesh.error && html`<section class="bad" role="alert">${explained.error.message}</section>`}
    ${explained.value && html`<${Explained} ...${explained.value} isOld=${mesh.error !== undefined} isWaiting=${isWaiting} hasLetters=${letters[0].length > 0} restart=${restart} />`}
    <${DeadLetters} letters=${letters} />
    ${traffic && html`<${Traffic} ...${traffic} />`}
    <${Workflows} workflows=${workflows} />
    <div class="columns">
      <div class="stack">
        <section>
          <div class="row">
            <h2 class="grow">State</h2>
            <span class="soft">${record && `record ${record}`}</span>
            ${isLive && !mesh.error && !isWaiting && notes.length === 0 && badge('good', 'live')}
          </div>
          ${state.error && html`<p class="bad" role="alert">${state.error.message}</p>`}
          ${value && html`<${Tree} value=${value} />`}
          ${notes.map((text) => html`<p class="soft">${text}</p>`)}
        </section>
        ${
          taskQueue.length > 0 &&
          html`<section>
            <h2>Alarms and sends</h2>
            <ul class="lines">${taskQueue.map((text) => html`<li>${text}</li>`)}</ul>
          </section>`
        }
        <${CallForm} type=${type} name=${name} setAsked=${setAsked} done=${look} />
      </div>
      <${History} ...${{ mesh, type, name, history, setAsked }} />
    </div>
    <${Confirm} question=${asked} close=${() => setAsked(undefined)} done=${look} />`
}

function verdictOf({ answers, status, calls, transfer, workflows = [], hasLetters, isOld, isWaiting }) {
  if (isOld) return ['soft', 'This is the last known state']
  if (isWaiting) return ['bad', 'It does not answer now']
  if (answers && status.cause) return ['warn', 'It answers, but a call is quarantined']
  if (answers && workflows.some(({ error }) => error))
    return ['warn', 'It answers, but a workflow has failed']
  if (answers) return hasLetters ? ['warn', 'It answers, but has dead letters'] : ['good', 'It answers']
  return (calls?.running.length > 0 || transfer) && !status.cause
    ? ['active', 'It is working']
    : ['warn', 'It does not answer now']
}

/** Why it answers or does not, and what to do. */
function Explained({ sentences, advice, restart, ...explained }) {
  const [tone, title] = verdictOf(explained)
  const { transfer } = explained
  return html`<section class=${`verdict ${tone}`}>
    <div class="row spread">
      <h2>${title}</h2>
      ${(!explained.answers || explained.status.cause) && html`<button onClick=${restart}>Interrupt and restart</button>`}
    </div>
    ${transfer?.forMs >= SHOWN_TRANSFER_MS && html`<progress aria-label="Progress of the transfer" value=${transfer.doneBytes} max=${transfer.bytes}></progress>`}
    <p class="soft">${sentences.join(' ')}</p>
    ${advice.map((text) => html`<p>${text}</p>`)}
  </section>`
}

function CallForm({ type, name, setAsked, done }) {
  const [outcome, setOutcome] = useState(undefined)
  const submit = (event) => {
    event.preventDefault()
    const { method, args } = Object.fromEntries(new FormData(event.target))
    setAsked({ text: `Call ${method}(${args}) on ${type}/${name}?`, act: () => void call(method, args) })
  }
  const call = async (method, args) => {
    setOutcome({ text: 'The call is under way.' })
    try {
      const { result } = await ask('call', { type, name, method, args })
      setOutcome({ text: result === undefined ? 'It returned nothing.' : JSON.stringify(result, null, 2) })
    } catch (error) {
      const text = `${error.message}${error.className && error.actor !== `${type}/${name}` ? ` (thrown in ${error.actor})` : ''}`
      setOutcome({ text, isBad: true })
    }
    done()
  }
  return html`<section>
    <h2>Call a method</h2>
    <form onSubmit=${submit}>
      <input name="method" required aria-label="Method" placeholder="method" />
      <input name="args" aria-label="Arguments, as JSON with commas between them" placeholder='5, "blue"' />
      <button class="primary">Call</button>
    </form>
    ${outcome && html`<pre class=${outcome.isBad ? 'bad' : ''} role="status">${outcome.text}</pre>`}
  </section>`
}
