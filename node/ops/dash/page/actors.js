// The actors, one page at a time, with a search by the beginning of their names, or by an index.

import { useState } from 'preact/hooks'
import { ActorTable, keyOf } from './actor-table.js'
import { html } from './html.js'
import { findRows, IndexProgress } from './index-rows.js'
import { actorsIn, ask, isOfApp, useQuery } from './mesh.js'
import { workingActors } from './overview.js'
import { plural } from './words.js'

const PAGE = 50

/** The mesh finds names within a type by an index. So a search in all types asks for each in turn, until the page is full. */
async function find({ type, prefix, after }, groups) {
  if (type !== undefined || prefix === '') return ask('actors', { type, prefix, after, limit: PAGE })
  const page = { actors: [], unreadable: [] }
  for (const start of [...new Set(groups.map((group) => `${group.type}/`))].sort()) {
    if (start < after && !after.startsWith(start)) continue
    const { actors, unreadable = [] } = await ask('actors', {
      type: start.slice(0, -1),
      prefix,
      after,
      limit: PAGE + 1,
    })
    page.actors.push(...actors)
    page.unreadable.push(...unreadable)
    if (page.actors.length > PAGE) break
  }
  return { ...page, ...pageOf(page.actors, { prefix, after }) }
}

/** The type with the most actors. */
function largestType(groups) {
  const types = [...Map.groupBy(groups, ({ type }) => type)]
  return types.sort(([, a], [, b]) => actorsIn(b) - actorsIn(a))[0]?.[0] ?? ''
}

function pageOf(actors, { type, prefix, after = '' }) {
  const found = actors
    .filter(
      (actor) => actor.type === (type ?? actor.type) && actor.name.startsWith(prefix) && keyOf(actor) > after,
    )
    .sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
  return { actors: found.slice(0, PAGE), next: found.length > PAGE ? keyOf(found[PAGE - 1]) : undefined }
}

export function Actors({ mesh, type: first }) {
  const [ofApp, unusualActors] = [mesh.groups.filter(isOfApp), mesh.actors.filter(isOfApp)]
  // `starts`: where each page after the first began, up to the one that is shown.
  const [search, setSearch] = useState({
    type: first ?? largestType(ofApp),
    prefix: '',
    status: '',
    index: '',
    order: '',
    starts: [],
  })
  const { type, prefix, status, index, order, starts } = search
  const change = (field, reset) => (event) =>
    setSearch({ ...search, ...reset, [field]: event.target.value, starts: [] })
  const chooseType = (event) => {
    history.replaceState(null, '', `#/actors/${encodeURIComponent(event.target.value)}`) // for the way back from an actor
    change('type', { index: '' })(event)
  }
  const turnTo = (starts) => () => setSearch({ ...search, starts })
  // People paste whole names, such as Cart/ada.
  const typed = !index && ofApp.find((group) => prefix.startsWith(`${group.type}/`))?.type
  const query = {
    type: typed || type || undefined,
    prefix: typed ? prefix.slice(typed.length + 1) : prefix,
    after: starts.at(-1),
    ...(index && { index, reverse: order === 'descending' }),
  }
  // The few with an unusual status are not searched for among millions: the registry and the metrics name them.
  const read = (asked) => (asked.index ? findRows({ ...asked, limit: PAGE }) : find(asked, ofApp))
  const listed = useQuery(status === '' ? query : undefined, read, mesh.groups)
  const named = new Map([...(listed.actors ?? []), ...mesh.actors].map((actor) => [keyOf(actor), actor]))
  const busy = workingActors(mesh).map((actor) => ({
    ...actor,
    ...named.get(keyOf(actor)),
    status: 'busy',
  }))
  const working = new Set(busy.map(keyOf))
  const statusOf = (actor) =>
    actor.status === 'running' && working.has(keyOf(actor)) ? 'busy' : actor.status
  const having = (all) => all.filter((each) => each.status === status)
  const page = status === '' ? listed : { ...pageOf(having([...unusualActors, ...busy]), query), query }
  const { next, unreadable = [], error, status: indexStatus } = page.isOld ? {} : page
  const actors = page.actors?.map((actor) => ({ ...actor, status: statusOf(actor) }))
  const groups = (status === '' ? ofApp : having([...ofApp, ...busy])).filter(
    (group) => type === '' || group.type === type,
  )
  const options = (field, all) =>
    [...new Set([search, ...all].map((each) => each[field]))]
      .filter(Boolean)
      .sort()
      .map((each) => html`<option key=${each}>${each}</option>`)
  const unusual = [...ofApp, ...busy].filter((each) => each.status !== 'running')
  const indexes = mesh.members
    .flatMap((member) => member.indexes ?? [])
    .flatMap((each) => (each.type === type ? { index: each.name } : []))
  const isPartial = status !== '' && groups.some(({ count, shard }) => shard && count > 0)
  return html`<h1>${plural(actorsIn(groups), 'actor')}</h1>
    <div class="row">
      <input class="grow" type="search" aria-label=${index ? 'Key begins with' : 'Name begins with'} value=${prefix}
        placeholder=${index ? 'The first parts of a key, such as: ada, 7' : 'Search by the beginning of a name'} onInput=${change('prefix')} />
      <select aria-label="Type" value=${type} onChange=${chooseType}>
        <option value="">any type</option>
        ${options('type', ofApp)}
      </select>
      <select aria-label="Index" hidden=${!index && indexes.length === 0} value=${index}
        onChange=${change('index', { prefix: '', status: '' })}>
        <option value="">by name</option>
        ${options('index', indexes)}
      </select>
      <select aria-label="Order" hidden=${!index} value=${order} onChange=${change('order')}>
        <option value="">ascending</option>
        <option>descending</option>
      </select>
      <select aria-label="Status" hidden=${index !== ''} value=${status} onChange=${change('status')}>
        <option value="">any status</option>
        ${options('status', unusual)}
      </select>
    </div>
    ${error && html`<p class="bad" role="alert">${error.message}</p>`}
    ${unreadable.map((why) => html`<p class="warn">Actors may be missing: ${why}</p>`)}
    ${isPartial && html`<p class="soft">Whole shards have this status. Choose their type and any status to see their actors.</p>`}
    <section>
      ${actors?.length > 0 && html`<${ActorTable} key=${page.query.type} type=${page.query.type} mesh=${mesh} actors=${actors} keys=${page.columns} />`}
      ${actors?.length === 0 && html`<p class="empty">${page.query.index ? 'No key begins with these whole parts.' : 'No actor was found.'}</p>`}
      ${indexStatus && html`<${IndexProgress} ...${indexStatus} />`}
      <div class="row end">
        ${starts.length > 0 && html`<button onClick=${turnTo(starts.slice(0, -1))}>Previous page</button>`}
        ${next && html`<button onClick=${turnTo([...starts, next])}>Next page</button>`}
      </div>
    </section>`
}
