// Actors as the rows of a table. Those of one type have a column for each field of their states.

import { useState } from 'preact/hooks'
import { ask } from './ask.js'
import { actorLink, badge, html } from './html.js'
import { useQuery } from './mesh.js'
import { liveReplicas } from './standing.js'
import { plural } from './words.js'

const NO_STATE = { gone: 'It has no state.', 'too large': 'This state is too large for a table.' }

export const keyOf = ({ type, name }) => `${type}/${name}`

export const toneOf = (status) => ({ running: 'good', waiting: 'bad', busy: 'active' })[status] ?? 'soft'

/** A dot for each wanted replica. Surplus ones, after a move, are not shown. */
function copiesOf(mesh, actor) {
  const names = liveReplicas(mesh, actor).map(({ name }) => name)
  const dots = Array.from(
    { length: mesh.status.development ? 1 : actor.replicasWanted },
    (_, n) => html`<span class=${`dot ${n < names.length ? 'good' : 'warn hollow'}`}></span>`,
  )
  return html`<span role="img" aria-label=${plural(names.length, 'replica')} title=${names.join(', ')}>${dots}</span>`
}

const cell = (text, kind) =>
  text === null || text === undefined
    ? html`<td class="soft">–</td>`
    : html`<td class=${kind} title=${text}>${text}</td>`

/** `type`: that of all these actors, if they were chosen by it. `keys`: the columns of the index that has found them. */
export function ActorTable({ mesh, type, actors, keys = [] }) {
  // Large states are read only in part, beginning with this one.
  const [first, readFrom] = useState(undefined)
  const all = [...new Set(actors.map(({ name }) => name))]
  const names = all.slice(Math.max(0, all.indexOf(first)))
  const states = useQuery(type && { type, names }, (query) => ask('state-table', query), mesh.groups)
  const { columns = [], rows = [], error, hasMoreFields, isCostly, isOld } = states
  const rowOf = new Map(rows.map((row, n) => [states.query.names[n], row]))
  const hasStates = rows.length > 0
  const isPlaced = actors.some(({ replicas }) => replicas)

  const fieldsOf = ({ name }) => {
    const row = rowOf.get(name)
    if (Array.isArray(row) && columns.length > 0) return columns.map((_, n) => cell(row[n]))
    const unread =
      !isOld && html`<button class="link" onClick=${() => readFrom(name)}>Read from here</button>`
    return html`<td class="soft" colspan=${Math.max(1, columns.length)}>${row === undefined ? unread : NO_STATE[row]}</td>`
  }
  return html`${error && html`<p class="warn" role="status">Only names are shown: ${error.message}</p>`}
    ${isCostly && html`<p class="soft">These states are large, so they are read only once, and only a few at a time.</p>`}
    <div class="actors" tabindex="0" role="region" aria-label="Actors">
      <table>
        <thead>
          <tr>
            <th scope="col">${type ?? 'Actor'}</th>
            ${keys.map(({ title }) => html`<th scope="col" class="key" title="From the index">${title}</th>`)}
            ${columns.map((title) => html`<th scope="col" title=${title}>${title}</th>`)}
            ${hasStates && columns.length === 0 && html`<th scope="col">State</th>`}
            ${isPlaced && html`<th scope="col" class="number wide">Host</th><th scope="col" class="number">Replicas</th>`}
          </tr>
        </thead>
        <tbody>
          ${actors.map(
            (actor, n) => html`<tr>
            <td>${actor.status && actor.status !== 'running' && html`${badge(toneOf(actor.status), actor.status)}${' '}`}${actorLink(actor, type && actor.name)}</td>
            ${keys.map(({ cells }) => cell(cells[n], 'key'))}
            ${hasStates && fieldsOf(actor)}
            ${isPlaced && html`<td class="number wide soft">${(actor.process ?? actor.peer)?.name}</td><td class="number">${actor.replicas && copiesOf(mesh, actor)}</td>`}
          </tr>`,
          )}
        </tbody>
      </table>
    </div>
    ${hasMoreFields && html`<p class="soft">These are the first ${columns.length} fields. Open an actor to see all.</p>`}`
}
