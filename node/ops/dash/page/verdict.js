// The banner of the overview: all that is wrong with the mesh, and how safe its data is.

import { actorLink, badge, html } from './html.js'
import { actorsIn, isOfApp, warningsOf } from './mesh.js'
import { Upgrade } from './peers.js'
import { LastReport } from './reports.js'
import { isThere, liveReplicas } from './standing.js'
import { plural, sentence } from './words.js'

/** All that is wrong, the worst first, and then how safe the copies are. Only the last one can be good. */
export function findingsOf(mesh, copies = copiesOf(mesh)) {
  const { deadLetters, migrations = [] } = mesh.status
  const hasHead = mesh.members.some(({ head }) => head)
  const silent = mesh.groups.filter(({ status }) => status === 'waiting')
  const waiting = actorsIn(silent.filter(isOfApp))
  const safety = safetyOf(mesh.status, copies)
  const troubled = mesh.actors.filter(({ status, cause }) => status !== 'waiting' && cause).length
  const problems = [
    mesh.error && ['soft', 'This is the last known state'],
    migrations.some(({ failsBroadly }) => failsBroadly) && ['bad', 'A migration fails for many states'],
    waiting > 0 && ['bad', `${plural(waiting, 'actor does', 'actors do')} not answer`],
    waiting === 0 && actorsIn(silent) > 0 && ['bad', "The mesh's own actors do not answer"],
    !hasHead && ['bad', 'The mesh has no head'],
    hasHead && safety[0] === 'warn' && safety,
    troubled > 0 && ['warn', `${plural(troubled, 'actor needs', 'actors need')} attention`],
    deadLetters > 0 && [
      'warn',
      `${plural(deadLetters, 'dead letter needs', 'dead letters need')} a decision`,
    ],
  ].filter(Boolean)
  const { length } = warningsOf(mesh)
  if (problems.length === 0 && length > 0)
    problems.push(['warn', `The mesh has ${plural(length, 'warning')}`])
  return !hasHead || mesh.error ? problems : [...new Set([...problems, safety])]
}

function safetyOf({ risks, development }, copies) {
  if (development) return ['good', 'The dev server is running']
  if (risks.some(({ intended }) => !intended)) return ['warn', 'The mesh cannot spare another peer']
  if (risks.length > 0) return ['active', 'The mesh runs with few replicas']
  if (copies.some(({ tone }) => tone !== 'good')) return ['warn', 'Some replicas are missing']
  return ['good', 'The mesh survives the loss of any peer']
}

/** The actors by their number of live copies, the safest first. The mesh's own ones matter for safety, but are not counted. */
function copiesOf(mesh) {
  const living = mesh.groups.filter(({ status, count }) => count > 0 && status !== 'stopped')
  const rated = living.map((group) => {
    const copies = Math.min(group.replicasWanted, liveReplicas(mesh, group).length)
    return { ...group, copies, tone: copies === group.replicasWanted ? 'good' : copies > 0 ? 'warn' : 'bad' }
  })
  return [...Map.groupBy(rated, ({ copies, tone }) => copies + tone).values()]
    .map((groups) => ({ ...groups[0], count: actorsIn(groups.filter(isOfApp)) }))
    .sort((a, b) => b.copies - a.copies)
}

export function Verdict({ mesh, showsLetters }) {
  const all = copiesOf(mesh)
  const [[tone, title], ...others] = findingsOf(mesh, all)
  const copies = all.filter(({ count }) => count > 0)
  const warnings = warningsOf(mesh).filter(({ code }) => !(showsLetters && code === 'DEAD_LETTERS'))
  const { risks, development } = mesh.status
  const notes = development ? [] : risks.filter(({ intended }) => intended)
  return html`<section class=${`verdict ${tone}`}>
    <div class="row spread">
      <h1 aria-live="polite">${title}</h1>
      <span class="soft">${plural(mesh.members.filter(isThere).length, 'peer')} · ${plural(actorsIn(copies), 'actor')}</span>
    </div>
    <div class="shares" hidden=${development || tone === 'bad' || others.length > 0}>${copies.map(({ tone, count }) => html`<span class=${tone} style=${{ flexGrow: count }}></span>`)}</div>
    <div class="row">
      ${!development && copies.map(({ tone, count, copies }) => html`<span class=${`dot ${tone}`}>${plural(count, 'actor')} with ${plural(copies, 'replica')}</span>`)}
      ${others.map(([tone, text]) => badge(tone, text))}
      ${mesh.status.rollOut && badge('active', `rollout: ${mesh.status.rollOut}`)}
    </div>
    ${warnings.map(warningLine)}
    <${LastReport} mesh=${mesh} />
    ${notes.map(({ text }) => html`<p key=${text} class="soft">${sentence(text)}</p>`)}
    <${Upgrade} upgrade=${mesh.status.upgrade} />
  </section>`
}

/** No `key`: the text changes each second, and a link that is replaced during a click leads nowhere. */
const warningLine = ({ text, actors }) => html`<div class="warning">
  <p>${text}</p>
  <div class="row">${actors.map((actor) => actorLink(actor))}</div>
</div>`
