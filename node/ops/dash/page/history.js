// The records of one actor, newest first. Each opens to show what it has changed.

import { useEffect, useState } from 'preact/hooks'
import { ask } from './ask.js'
import { html } from './html.js'
import { machineName } from './mesh.js'
import { differences } from './tree.js'
import { sentence, time } from './words.js'

/** In one answer. */
export const RECORDS = 20
const MOST_CHANGES = 50
const MOST_LETTERS = 300

/** Other kinds are the log's own business, and change no state. */
const WORDS = {
  call: (method) => method,
  threw: (method) => `${method} threw`,
  alarm: (method) => `alarm ${method}`,
  workflow: (method) => `workflow ${method}`,
  hook: (method) => method,
  transaction: (method) =>
    ['prepare', 'abort', 'delivered'].includes(method) ? undefined : `${method}() in a transaction`,
  restore: (origin) => ({ import: 'imported', backup: 'restored' })[origin] ?? `restored to ${origin}`,
}

/** Whether an answer has the oldest record that is kept. */
const isEnd = ({ records, missing }) =>
  records.length === 0 || records.at(-1).record === 1 || missing.some(({ from }) => from === 1)

export function History({ mesh, history: newest, ...actor }) {
  const [open, setOpen] = useState(undefined)
  // The list stands still while a row is open, and once older records were added to it.
  const [longer, setLonger] = useState(undefined)
  const { value, error } = longer ?? open?.history ?? newest
  const { records = [], unreadable = [] } = value ?? {}
  const addOlder = () =>
    ask('history', {
      type: actor.type,
      name: actor.name,
      limit: RECORDS,
      before: records.at(-1).record,
    }).then(
      (older) => setLonger({ value: { ...older, records: [...records, ...older.records] } }),
      (error) => setLonger({ value, error }),
    )
  const resume = () => {
    setOpen(undefined)
    setLonger(undefined)
  }
  const row = (entry) => {
    const { record, kind, method, caller, at } = entry
    const isNeeded = entry === records.at(-1) || records.some(({ foldedInto }) => foldedInto === record)
    const what = WORDS[kind]?.(method) ?? (record === 1 ? 'created' : isNeeded && 'saved')
    if (!what) return null
    const isOpen = open?.record === record
    return html`<li key=${record}>
      <button class="record" aria-expanded=${isOpen} onClick=${() => setOpen(isOpen ? undefined : { record, history: { value } })}>
        <span class="soft">${record}</span>
        <span class="grow"><strong>${what}</strong> <span class="soft">${caller && `from ${machineName(mesh, caller) ?? caller}`}</span></span>
        <span class="soft">${time(at)}</span>
      </button>
      ${isOpen && html`<${Changes} ...${{ ...actor, ...entry, records }} close=${resume} />`}
    </li>`
  }
  return html`<section>
    <div class="row spread"><h2>History</h2>${(open || longer) && html`<span class="soft">paused · <button class="link" onClick=${resume}>Show the newest</button></span>`}</div>
    ${error && html`<p class="bad" role="alert">${error.message}</p>`}
    <ul class="lines">${records.map(row)}</ul>
    ${unreadable.map((why) => html`<p class="warn">${sentence(why)}</p>`)}
    ${value && !isEnd(value) && html`<div><button onClick=${addOlder}>Show older records</button></div>`}
    ${value && isEnd(value) && records.at(-1)?.record > 1 && unreadable.length === 0 && html`<p class="soft">Older records are not kept any more.</p>`}
  </section>`
}

const shortened = (value) => {
  const text = JSON.stringify(value) ?? 'nothing'
  return text.length > MOST_LETTERS ? `${text.slice(0, MOST_LETTERS)}…` : text
}

function Changes({ type, name, record, restorable, foldedInto, records, setAsked, close }) {
  const [{ changes, error }, setFound] = useState({})
  useEffect(() => {
    const read = async (record) => (record < 1 ? {} : (await ask('state', { type, name, record })).state)
    const first = records.findLast((each) => each.foldedInto === record)?.record ?? record
    if (restorable)
      Promise.all([read(first - 1), read(record)]).then(
        (states) => setFound({ changes: differences(...states) }),
        (error) => setFound({ error }),
      )
  }, [])
  if (!restorable)
    return html`<p class="changes soft">${foldedInto ? `It was saved as a part of record ${foldedInto}.` : 'Its state is not kept any more.'}</p>`
  const confirm = (text) => () =>
    setAsked({ text, act: () => ask('restore-record', { type, name, record }).then(close) })
  return html`<div class="changes">
    ${error && html`<p class="soft">${error.message}</p>`}
    ${changes?.length === 0 && html`<p class="soft">It left the state as it was.</p>`}
    ${changes?.slice(0, MOST_CHANGES).map(
      ({ path, before, after }) => html`<div class="tree">
        <span class="soft">${path}:</span> <span class="bad">${shortened(before)}</span> → <span class="good">${shortened(after)}</span>
      </div>`,
    )}
    ${changes?.length > MOST_CHANGES && html`<p class="soft">and ${changes.length - MOST_CHANGES} more</p>`}
    <div class="row end">
      <button onClick=${confirm(`Give ${type}/${name} its state of record ${record} again? That becomes a new record.`)}>Restore this state</button>
    </div>
  </div>`
}
