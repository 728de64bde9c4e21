// The open workflows of all actors: their numbers by method, and a page of them, the oldest first.

import { useEffect, useRef } from 'preact/hooks'
import { ask } from './ask.js'
import { actorLink, badge, html, Pager } from './html.js'
import { useAnswer } from './mesh.js'
import { duration, plural } from './words.js'
import { DUE } from './workflows.js'

const PAGE = 25

const age = (at) => duration(Math.max(0, Date.now() - at))

export function OpenWorkflows({ mesh, search, setSearch }) {
  const { type, method, after } = search
  const query = useRef(null)
  query.current = { type, method, after: after.at(-1), limit: PAGE }
  const [{ value, error }, look] = useAnswer(() => ask('workflows', query.current))
  useEffect(() => void (document.hidden || look()), [mesh.groups, search])
  if (error) return html`<section class="bad" role="alert">${error.message}</section>`
  if (value === undefined) return html`<p>Counting…</p>`
  const { counts, workflows, next, unreadable = [] } = value
  const total = counts.reduce((sum, { open }) => sum + open, 0)
  return html`<h1>${plural(total, 'open workflow')}</h1>
    ${unreadable.map((why) => html`<p class="warn">Workflows may be missing: ${why}</p>`)}
    ${mesh.status.deadLetters > 0 && html`<p class="soft">Failed ones are among the <a href="#/">dead letters</a>.</p>`}
    ${total === 0 && html`<section class="empty">No open workflow was found.</section>`}
    ${
      total > 0 &&
      html`<section>
        <table>
          <thead><tr><th>Method</th><th class="number">Open</th><th class="number">Retrying</th><th class="number">Oldest</th></tr></thead>
          <tbody>
            ${counts.map(
              (each) => html`<tr>
              <td><button class="link" onClick=${() => setSearch({ type: each.type, method: each.method })}>${each.type}.${each.method}</button></td>
              <td class="number">${each.open.toLocaleString('en')}</td>
              <td class=${`number ${each.retrying > 0 ? 'warn' : 'soft'}`}>${each.retrying.toLocaleString('en')}</td>
              <td class="number">${age(each.oldestAt)}</td>
            </tr>`,
            )}
          </tbody>
        </table>
      </section>
      <section>
        <div class="row spread">
          <h2>${type ? `${type}.${method}` : 'All methods'}, the oldest first</h2>
          ${type && html`<button class="link" onClick=${() => setSearch({})}>Show all methods</button>`}
        </div>
        <table>
          <thead><tr><th>Actor</th><th class="wide">Workflow</th><th>Waits for</th><th class="number">Open for</th></tr></thead>
          <tbody>${workflows.map(row)}</tbody>
        </table>
        <${Pager} ...${{ search, setSearch, next }} />
      </section>`
    }`
}

const row = ({
  type,
  name,
  id,
  method,
  status,
  startedAt,
  waitsFor,
}) => html`<tr key=${`${type}/${name} ${id}`}>
  <td>${actorLink({ type, name })}</td>
  <td class="wide">${id} <span class="soft">${method}</span> ${status === 'cancelled' && badge('warn', status)}</td>
  <td>${waitsFor.map(wait)}</td>
  <td class="number">${age(startedAt)}</td>
</tr>`

function wait({ name, kind, status, since, dueAt, error }) {
  const due = dueAt && `, ${DUE[kind]} in ${duration(Math.max(0, dueAt - Date.now()))}`
  return html`<p><strong>${name}</strong> <span class="soft">${kind}, ${status} for ${age(since)}${due}</span></p>
    ${error && html`<p class="warn">${error}</p>`}`
}
