// The actors, one page at a time, with a search by the beginning of their names, or by an index.

import { ActorTable, keyOf } from './actor-table.js'
import { ask } from './ask.js'
import { html, Pager } from './html.js'
import { findRows, IndexProgress } from './index-rows.js'
import { actorsIn, isOfApp, useQuery } from './mesh.js'
import { workingActors } from './overview.js'
import { standingOf } from './standing.js'
import { plural } from './words.js'

const PAGE = 50

/** The mesh finds names within a type by an index. So a search in all types asks for each in turn, until the page is full. */
async function find({ type, prefix, after }, groups) {
  if (type !== undefined || prefix === '') return ask('actors', { type, prefix, after, limit: PAGE })
  const page = { actors: [], unreadable: [] }
  for (const start of [...new Set(groups.map((group) => `${group.type}/`))].sort()) {
    const hasBegun = after?.startsWith(start)
    if (start < after && !hasBegun) continue
    const { actors, unreadable = [] } = await ask('actors', {
      type: start.slice(0, -1),
      prefix,
      after: hasBegun ? after : undefined,
      limit: PAGE + 1,
    })
    page.actors.push(...actors)
    page.unreadable.push(...unreadable)
    if (page.actors.length > PAGE) break
  }
  return { ...page, ...firstPageOf(page.actors) }
}

const firstPageOf = (actors) => ({
  actors: actors.slice(0, PAGE),
  next: actors.length > PAGE ? keyOf(actors[PAGE - 1]) : undefined,
})

/** Of several types none is preselected, because a search would then miss the actors of the others. */
function onlyType(groups) {
  const [first = '', second] = new Set(groups.map(({ type }) => type))
  return second === undefined ? first : ''
}

function pageOf(actors, { type, prefix, after = '' }) {
  const found = actors
    .filter(
      (actor) => actor.type === (type ?? actor.type) && actor.name.startsWith(prefix) && keyOf(actor) > after,
    )
    .sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
  return firstPageOf(found)
}

export function Actors({ mesh, search, setSearch }) {
  const ofApp = mesh.groups.filter(isOfApp)
  const unusualActors = mesh.actors.filter(isOfApp)
  const { type = onlyType(ofApp), prefix = '', status = '', index = '', order = '', after } = search
  const change = (field, reset) => (event) =>
    setSearch({ ...search, ...reset, [field]: event.target.value, after: [] })
  // People paste whole names, such as Cart/ada. But that may also be the name of an actor of another type.
  const typed =
    !index &&
    ofApp.find((group) => group.type === (type || group.type) && prefix.startsWith(`${group.type}/`))?.type
  const query = {
    type: typed || type || undefined,
    prefix: typed ? prefix.slice(typed.length + 1) : prefix,
    after: after.at(-1),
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
  const actors = page.actors?.map((actor) => standingOf(mesh, { ...actor, status: statusOf(actor) }))
  const groups = (status === '' ? ofApp : having([...ofApp, ...busy])).filter(
    (group) => type === '' || group.type === type,
  )
  const options = (field, all) =>
    [...new Set([{ type, status, index }, ...all].map((each) => each[field]))]
      .filter(Boolean)
      .sort()
      .map((each) => html`<option key=${each}>${each}</option>`)
  const unusual = [...ofApp, ...busy].filter((each) => each.status !== 'running')
  const indexes = mesh.members
    .flatMap((member) => member.indexes ?? [])
    .flatMap((each) => (each.type === type ? { index: each.name } : []))
  const isPartial = status !== '' && groups.some(({ count, shard }) => shard && count > 0)
  const widen =
    search.type &&
    html`<button class="link" onClick=${() => setSearch({ ...search, type: '', after: [] })}>Search all types</button>`
  return html`<h1>${plural(actorsIn(groups), 'actor')}</h1>
    <div class="row">
      <input class="grow" type="search" aria-label=${index ? 'Key begins with' : 'Name begins with'} value=${prefix}
        placeholder=${index ? 'The first parts of a key, such as: ada, 7' : 'Search by the beginning of a name'} onInput=${change('prefix')} />
      <select aria-label="Type" value=${type} onChange=${change('type', { index: undefined })}>
        <option value="">any type</option>
        ${options('type', ofApp)}
      </select>
      <select aria-label="Index" hidden=${!index && indexes.length === 0} value=${index}
        onChange=${change('index', { type, prefix: undefined, status: undefined })}>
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
      ${actors?.length === 0 && html`<p class="empty">${page.query.index ? 'No key begins with these whole parts.' : html`No actor was found. ${widen}`}</p>`}
      ${indexStatus && html`<${IndexProgress} ...${indexStatus} />`}
      <${Pager} ...${{ search, setSearch, next }} />
    </section>`
}
