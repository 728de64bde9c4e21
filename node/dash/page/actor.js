// One actor: its state, its history with what each call changed, and what can be done with it.

import { useEffect, useRef, useState } from 'preact/hooks'
import { statusClass } from './actors.js'
import { Confirm } from './confirm.js'
import { DeadLetters } from './dead-letters.js'
import { html } from './html.js'
import { ask } from './mesh.js'
import { differences, Tree } from './tree.js'
import { plural, time } from './words.js'
import { Workflows } from './workflows.js'

const RECORDS = 30
/** A state is read again and again, but for at most this share of the time, because a large one costs its peer much. */
const READING_SHARE = 0.1

export function Actor({ mesh, type, name }) {
  const [read, setRead] = useState({})
  const [asked, setAsked] = useState(undefined)
  const records = useRef(null)
  const looks = useRef(0)
  const lookAt = useRef(0)
  const explainAt = useRef(0)
  const look = async () => {
    const began = performance.now()
    const n = ++looks.current // an earlier look may end later
    lookAt.current = Number.POSITIVE_INFINITY
    const part = (what, answer) =>
      answer.then(
        (value) => n === looks.current && setRead((before) => ({ ...before, [what]: value })),
        (error) =>
          n === looks.current && setRead((before) => ({ ...before, [what]: { ...before[what], error } })),
      )
    await Promise.all([
      part('state', ask('state', { type, name })),
      part('history', ask('history', { type, name, limit: RECORDS })),
    ])
    lookAt.current = began + (performance.now() - began) / READING_SHARE
  }
  useEffect(() => void look(), [type, name])
  // Whenever the list of actors is new.
  useEffect(() => {
    const isInUse = records.current?.matches(':hover, :focus-within') // its rows must not move then
    if (!document.hidden && !isInUse && performance.now() >= lookAt.current) look()
  }, [mesh.actors])
  useEffect(() => {
    const began = performance.now()
    if (began < explainAt.current) return
    explainAt.current = Number.POSITIVE_INFINITY
    ask('explain', { type, name })
      .catch((error) => {
        // The page says if its node is gone.
        if (error.code === 'BAD_INPUT')
          setRead((before) => ({ ...before, explained: undefined, isAbsent: true }))
      })
      .then((explained) => {
        // It reads the log, too. But if the actor does not answer, it was slow for that reason.
        explainAt.current = explained?.answers ? began + (performance.now() - began) / READING_SHARE : 0
        if (explained) setRead((before) => ({ ...before, explained }))
      })
  }, [mesh.actors])
  const { state, history, explained, isAbsent } = read
  const actor = mesh.actors.find((each) => each.type === type && each.name === name) ?? explained?.status
  if (actor === undefined)
    return html`<h1>${type}/${name}</h1><p>${isAbsent ? 'There is no such actor.' : 'Asking the node…'}</p>`
  const kill = () =>
    setAsked({
      text: `End what ${type}/${name} does now? It resumes from its last change, and its waiting calls run then.`,
      act: () => ask('restart', { type, name, force: true }),
    })
  const names = new Map(mesh.members.map((member) => [member.peerId, member.name]))
  return html`<h1>${type}/${name}</h1>
    <p>
      <span class=${explained?.answers === false || actor.cause ? 'warn' : statusClass(actor.status)}>${actor.status}</span>
      ${actor.peer && ` on ${actor.peer.name}`}, ${plural(actor.restarts, 'restart')}, kept by${' '}
      ${actor.keepers.map((keeper) => keeper.name).join(', ') || 'nobody yet'}
    </p>
    ${explained && html`<${Explained} ...${explained} kill=${kill} />`}
    <${Workflows} workflows=${explained?.workflows} />
    <section>
      <div class="row">
        <h2>State</h2>
        <button onClick=${look}>Read again</button>
        <span class="soft">${state?.record && `as of record ${state.record}`}</span>
      </div>
      ${state?.error && html`<p class="bad" role="alert">${state.error.message}</p>`}
      ${state?.notes?.map((text) => html`<p class="warn">${text}</p>`)}
      ${state?.state && html`<${Tree} value=${state.state} />`}
    </section>
    <section>
      <h2>Alarms and sends</h2>
      ${state?.agenda?.length === 0 && html`<p class="soft">None</p>`}
      <ul class="plain">${state?.agenda?.map((text) => html`<li>${text}</li>`)}</ul>
    </section>
    <${DeadLetters} mesh=${mesh} actor=${`${type}/${name}`} />
    <${CallForm} type=${type} name=${name} setAsked=${setAsked} done=${look} />
    <section ref=${records}>
      <h2>History</h2>
      ${history?.error && html`<p class="bad" role="alert">${history.error.message}</p>`}
      <ul class="plain">
        ${history?.records?.map((record) => html`<${HistoryRow} key=${record.record} ...${{ type, name, record, names, setAsked }} />`)}
      </ul>
    </section>
    <${Confirm} question=${asked} close=${() => setAsked(undefined)} done=${look} />`
}

/** Why it answers or does not, and what to do. */
function Explained({ answers, status, sentences, advice, kill }) {
  const isWell = answers && !status.cause
  const title = isWell
    ? 'It answers'
    : answers
      ? 'It answers, but a call is set aside'
      : 'It does not answer now'
  return html`<section>
    <h2 class=${isWell ? 'good' : 'warn'}>${title}</h2>
    <ul class="plain">
      ${sentences.map((text) => html`<li>${text}</li>`)} ${advice.map((text) => html`<li><strong>${text}</strong></li>`)}
    </ul>
    ${!answers && html`<p><button onClick=${kill}>End what it does now (mesh restart --force)</button></p>`}
  </section>`
}

function HistoryRow({
  type,
  name,
  record: { record, at, kind, method, caller, restorable },
  names,
  setAsked,
}) {
  const [changes, setChanges] = useState(undefined)
  const compare = async () => {
    const read = (number) =>
      number < 1 ? { state: {} } : ask('state', { type, name, record: number }).catch((error) => ({ error }))
    const [before, after] = await Promise.all([read(record - 1), read(record)])
    const error = after.error ?? before.error
    setChanges(error ? error.message : differences(before.state, after.state))
  }
  const restore = () =>
    setAsked({
      text: `Give ${type}/${name} its state of record ${record} again? That becomes a new record, and nothing is lost.`,
      act: () => ask('rewind', { type, name, record }),
    })
  const fork = () => {
    const as = `${name}-${record}`
    setAsked({
      text: `Make a new actor ${type}/${as} with the state of record ${record}?`,
      act: () => ask('fork', { type, name, as, record }),
    })
  }
  return html`<li>
    <div class="row">
      <span>${record}: <strong>${method ?? kind}</strong></span>
      <span class="soft">${caller && `from ${names.get(caller) ?? caller}, `}${time(at)}</span>
      ${restorable && html`<button onClick=${compare}>What changed</button>`}
      ${restorable && html`<button onClick=${restore}>Restore</button>`}
      ${restorable && html`<button onClick=${fork}>Copy to a new actor</button>`}
    </div>
    ${typeof changes === 'string' && html`<div class="bad">${changes}</div>`}
    ${Array.isArray(changes) && changes.length === 0 && html`<div class="soft">It changed nothing.</div>`}
    ${
      Array.isArray(changes) &&
      changes.slice(0, 50).map(
        ({ path, before, after }) => html`<div class="tree">
          <span class="soft">${path}:</span> ${JSON.stringify(before) ?? 'nothing'} → ${JSON.stringify(after) ?? 'nothing'}
        </div>`,
      )
    }
  </li>`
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
      const list = JSON.parse(`[${args}]`)
      const { result } = await ask('call', { type, name, method, args: list })
      setOutcome({ text: result === undefined ? 'It returned nothing.' : JSON.stringify(result, null, 2) })
    } catch (error) {
      const text =
        error instanceof SyntaxError
          ? 'The arguments are not JSON. Write for example: 5, "blue"'
          : error.message
      setOutcome({ text, isBad: true })
    }
    done()
  }
  return html`<section>
    <h2>Call a method</h2>
    <form onSubmit=${submit}>
      <input name="method" required aria-label="Method" placeholder="method" />
      <input name="args" aria-label="Arguments, as JSON with commas between them" placeholder='5, "blue"' />
      <button>Call</button>
    </form>
    ${outcome && html`<pre class=${outcome.isBad ? 'bad' : ''} role="status">${outcome.text}</pre>`}
  </section>`
}
