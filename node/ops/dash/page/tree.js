// A value as a tree that opens. Large ones come in pages, and a search shows only what has the text.

import { useState } from 'preact/hooks'
import { html } from './html.js'
import { plural } from './words.js'

const PAGE = 100
/** Small enough to be open from the beginning. */
const OPEN_ENTRIES = 20

const isBranch = (value) => typeof value === 'object' && value !== null

function has(value, name, text) {
  if (String(name).toLowerCase().includes(text)) return true
  if (!isBranch(value)) return String(value).toLowerCase().includes(text)
  return Object.entries(value).some(([key, inner]) => has(inner, key, text))
}

function Entry({ name, value, text, depth }) {
  const [chosen, choose] = useState(undefined)
  if (!isBranch(value))
    return html`<div class="leaf"><span class="soft">${name}:</span> <span key=${value} class=${`value ${typeof value}`}>${JSON.stringify(value)}</span></div>`
  const entries = Object.entries(value)
  const size = Array.isArray(value) ? plural(entries.length, 'item') : plural(entries.length, 'field')
  const isOpen = text !== '' || (chosen ?? (depth < 2 && entries.length <= OPEN_ENTRIES))
  return html`<details open=${isOpen} onToggle=${({ target }) => text === '' && choose(target.open)}>
    <summary><span class="soft">${name}:</span> ${size}</summary>
    ${isOpen && html`<${Entries} entries=${entries} text=${text} depth=${depth + 1} />`}
  </details>`
}

function Entries({ entries, text, depth }) {
  const [shown, setShown] = useState(PAGE)
  const found = text === '' ? entries : entries.filter(([name, value]) => has(value, name, text))
  const more = found.length - shown
  return html`${found
    .slice(0, shown)
    .map(([name, value]) => html`<${Entry} key=${name} ...${{ name, value, text, depth }} />`)}
  ${more > 0 && html`<button onClick=${() => setShown(shown + PAGE)}>${more.toLocaleString('en')} more</button>`}`
}

export function Tree({ value }) {
  const [text, setText] = useState('')
  if (!isBranch(value)) return html`<pre>${JSON.stringify(value)}</pre>`
  return html`<div class="row">
      <input class="grow" type="search" aria-label="Search the state" placeholder="Search the state" onInput=${(
        event,
      ) => setText(event.target.value.toLowerCase())} />
    </div>
    <div class="tree"><${Entries} entries=${Object.entries(value)} text=${text} depth=${0} /></div>`
}

/** What two values differ in, as `path: before → after`. */
export function differences(before, after, path = '') {
  if (JSON.stringify(before) === JSON.stringify(after)) return []
  if (!isBranch(before) || !isBranch(after)) return [{ path: path || 'state', before, after }]
  const names = [...new Set([...Object.keys(before), ...Object.keys(after)])]
  return names.flatMap((name) => differences(before[name], after[name], path ? `${path}.${name}` : name))
}
