// The actors, one page at a time, with a search by the beginning of their names.

import { useEffect, useRef, useState } from 'preact/hooks'
import { html } from './html.js'
import { actorsIn, ask } from './mesh.js'
import { actorLink, stuckActors } from './overview.js'
import { plural } from './words.js'

const PAGE = 100

export const statusClass = (status) =>
  ({ running: 'good', dead: 'bad', waiting: 'warn', busy: 'warn' })[status] ?? 'soft'

/** More than wanted, after a move, is no news. */
const copiesOf = ({ keepers, keepersWanted }) =>
  keepers.length < keepersWanted ? `${keepers.length} of ${keepersWanted}` : keepersWanted

const keyOf = ({ type, name }) => `${type}/${name}`

/** A page costs the mesh some reads. So only one is asked for at a time, and none while nobody looks. */
function usePage(query, { groups }) {
  const [page, setPage] = useState({})
  const isAsking = useRef(false)
  const wanted = JSON.stringify(query)
  const look = async () => {
    if (isAsking.current || query === undefined) return
    isAsking.current = true
    const answer = await ask('actors', query).catch((error) => ({ error }))
    isAsking.current = false
    setPage({ ...answer, wanted })
  }
  useEffect(() => void (page.wanted !== wanted && look()), [wanted, page])
  useEffect(() => void (document.hidden || look()), [groups])
  return page.wanted === wanted ? page : {}
}

/** The few with an unusual status are not searched for among millions: the registry and the figures name them. */
function pageOf(actors, { type, prefix, after = '' }) {
  const found = actors
    .filter(
      (actor) => actor.type === (type ?? actor.type) && actor.name.startsWith(prefix) && keyOf(actor) > after,
    )
    .sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
  return { actors: found.slice(0, PAGE), next: found.length > PAGE ? keyOf(found[PAGE - 1]) : undefined }
}

export function Actors({ mesh, type: first = '' }) {
  // `starts`: where each page after the first began, up to the one that is shown.
  const [search, setSearch] = useState({ type: first, prefix: '', status: '', starts: [] })
  const { type, prefix, status, starts } = search
  const change = (field) => (event) => setSearch({ ...search, [field]: event.target.value, starts: [] })
  const turnTo = (starts) => () => setSearch({ ...search, starts })
  const query = { type: type || undefined, prefix: type && prefix, after: starts.at(-1), limit: PAGE }
  const listed = usePage(status === '' ? query : undefined, mesh)
  const named = new Map(mesh.actors.map((actor) => [keyOf(actor), actor]))
  const busy = stuckActors({ ...mesh, actors: [] }).map((actor) => ({
    ...actor,
    ...named.get(keyOf(actor)),
    status: 'busy',
  }))
  const stuck = new Set(busy.map(keyOf))
  const statusOf = (actor) => (actor.status === 'running' && stuck.has(keyOf(actor)) ? 'busy' : actor.status)
  const having = (all) => all.filter((each) => each.status === status)
  const {
    actors,
    next,
    unreadable = [],
    error,
  } = status === '' ? listed : pageOf(having([...mesh.actors, ...busy]), query)
  const groups = (status === '' ? mesh.groups : having([...mesh.groups, ...busy])).filter(
    (group) => type === '' || group.type === type,
  )
  const options = (field, all) =>
    [...new Set([search, ...all].map((each) => each[field]))]
      .filter(Boolean)
      .sort()
      .map((each) => html`<option key=${each}>${each}</option>`)
  const unusual = [...mesh.groups, ...busy].filter((each) => each.status !== 'running')
  const isPartial = status !== '' && groups.some(({ count, names }) => count > names?.length)
  return html`<h1>${plural(actorsIn(groups), 'actor')}</h1>
    <div class="row">
      <select aria-label="Type" value=${type} onChange=${change('type')}>
        <option value="">any type</option>
        ${options('type', mesh.groups)}
      </select>
      <input type="search" aria-label="Name begins with" value=${query.prefix} disabled=${type === ''}
        placeholder=${type === '' ? 'Choose a type to search' : 'Name begins with'} onInput=${change('prefix')} />
      <select aria-label="Status" value=${status} onChange=${change('status')}>
        <option value="">any status</option>
        ${options('status', unusual)}
      </select>
    </div>
    ${error && html`<p class="bad" role="alert">${error.message}</p>`}
    ${unreadable.map((why) => html`<p class="warn">Actors may be missing: ${why}</p>`)}
    ${isPartial && html`<p class="soft">Only a few actors of each shard are shown.</p>`}
    <section class="scroll">
      <table>
        <thead>
          <tr><th scope="col">Actor</th><th scope="col">Status</th><th scope="col">Peer</th>
            <th scope="col" class="number">Copies</th><th scope="col" class="number">Restarts</th></tr>
        </thead>
        <tbody>
          ${actors?.map(
            (actor) => html`<tr key=${keyOf(actor)}>
            <td>${actorLink(actor)}</td>
            <td class=${statusClass(statusOf(actor))}>${statusOf(actor)}</td>
            <td>${actor.peer?.name}</td>
            <td class="number">${actor.keepers && copiesOf(actor)}</td>
            <td class="number">${actor.restarts}</td>
          </tr>`,
          )}
        </tbody>
      </table>
      ${actors?.length === 0 && html`<p class="soft">None</p>`}
      <div class="row">
        ${starts.length > 0 && html`<button onClick=${turnTo(starts.slice(0, -1))}>Previous page</button>`}
        ${next && html`<button onClick=${turnTo([...starts, next])}>Next page</button>`}
      </div>
    </section>`
}
