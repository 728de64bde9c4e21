// The first view: what needs a person, whether the data is safe, which peers are live, and what the methods do.

import { Chart } from './chart.js'
import { DeadLetters, useLetters } from './dead-letters.js'
import { actorLink, badge, html } from './html.js'
import {
  actorsIn,
  hasUnnamed,
  isOfApp,
  isThere,
  liveReplicas,
  ratesOf,
  recentMethods,
  warningsOf,
} from './mesh.js'
import { Migrations } from './migrations.js'
import { PeerCard, Upgrade } from './peers.js'
import { RunningJobs } from './pool-jobs.js'
import { bytes, duration, plural, rate, sentence, time } from './words.js'

const SHOWN = 10
/** Shorter calls are over before anybody has read their line. */
const LONG_MS = 1000

export function Overview({ mesh }) {
  const { times, calls, errors, ms } = ratesOf(mesh)
  const members = mesh.members.filter(({ liveness }) => liveness !== 'left')
  const down = mesh.actors.filter(({ status }) => status === 'waiting')
  const letters = useLetters(mesh)
  return html`<${Verdict} mesh=${mesh} showsLetters=${letters[0].length > 0} />
    <${ActorLines} title="Actors that do not answer" actors=${down} />
    <${Migrations} mesh=${mesh} />
    <${DeadLetters} letters=${letters} />
    <${RunningJobs} mesh=${mesh} />
    <div class="cards">${members.map((member) => html`<${PeerCard} key=${member.peerId} ...${{ mesh, member }} />`)}</div>
    <div class="columns">
      <${Chart} title="Calls per second" times=${times} values=${calls} colour="#6d70f0" inWords=${rate} />
      <${Chart} title="Average method latency" times=${times} values=${ms} colour="#14a89a" inWords=${duration} />
      <${Chart} title="Errors per second" times=${times} values=${errors} colour="#e5484d" inWords=${rate} />
    </div>
    <${Archive} archive=${mesh.status.archive} />
    <${Methods} mesh=${mesh} />
    <${ActorLines} title="Long-running work" actors=${workingActors(mesh)} />`
}

/** All that is wrong, the worst first, and then how safe the copies are. Only the last one can be good. */
function findingsOf(mesh, copies) {
  const { head, deadLetters, migrations = [] } = mesh.status
  const waiting = actorsIn(mesh.groups.filter(({ status }) => status === 'waiting'))
  const safety = safetyOf(mesh.status, copies)
  const troubled = mesh.actors.filter(({ status, cause }) => status !== 'waiting' && cause).length
  const problems = [
    mesh.error && ['soft', 'This is the last known state'],
    head === null && ['bad', 'The mesh has no head'],
    migrations.some(({ failsBroadly }) => failsBroadly) && ['bad', 'A migration fails for many states'],
    waiting > 0 && ['bad', `${plural(waiting, 'actor does', 'actors do')} not answer`],
    safety[0] === 'warn' && safety,
    troubled > 0 && ['warn', `${plural(troubled, 'actor needs', 'actors need')} attention`],
    deadLetters > 0 && [
      'warn',
      `${plural(deadLetters, 'dead letter needs', 'dead letters need')} a decision`,
    ],
  ].filter(Boolean)
  const { length } = warningsOf(mesh)
  if (problems.length === 0 && length > 0)
    problems.push(['warn', `The mesh has ${plural(length, 'warning')}`])
  return head === null || mesh.error ? problems : [...new Set([...problems, safety])]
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

function Verdict({ mesh, showsLetters }) {
  const all = copiesOf(mesh)
  const [[tone, title], ...others] = findingsOf(mesh, all)
  const copies = all.filter(({ count }) => count > 0)
  const warnings = warningsOf(mesh).filter((text) => !(showsLetters && /^\d+ dead letter/.test(text)))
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
    ${warnings.map((text) => html`<p key=${text} class="warning"><${Linked} text=${text} mesh=${mesh} /></p>`)}
    ${notes.map(({ text }) => html`<p key=${text} class="soft">${sentence(text)}</p>`)}
    <${Upgrade} upgrade=${mesh.status.upgrade} />
  </section>`
}

/** Which moments the continuous backup can restore. Its troubles are among the warnings. */
function Archive({ archive }) {
  if (!archive) return null
  const { address, newest, oldest, firstUpload, gaps } = archive
  const none =
    firstUpload === undefined ? 'none known yet' : `none yet: ${Math.floor(100 * firstUpload)} % are uploaded`
  const age = () => duration(Math.max(1000, Date.now() - newest))
  return html`<section>
    <div class="row spread"><h2>Archive</h2><span class="soft">${address}</span></div>
    <table>
      <thead><tr><th>Newest restore point</th><th>Oldest restore point</th><th class="number">Size</th><th class="number">Gaps</th></tr></thead>
      <tbody>
        <tr>
          <td>${newest === undefined ? none : html`${time(newest)} <span class="soft">${age()} ago</span>`}</td>
          <td>${time(oldest)}</td>
          <td class="number">${bytes(archive.bytes)}</td>
          <td class="number">${gaps.length}</td>
        </tr>
        ${gaps.map(({ from, to, why }) => html`<tr key=${from}><td colspan="4" class="soft detail">A gap from ${time(from)} to ${time(to)}: ${why}.</td></tr>`)}
      </tbody>
    </table>
  </section>`
}

/** A sentence in which the names of actors lead to them. */
function Linked({ text, mesh }) {
  const known = new Set(mesh.actors.map(({ type, name }) => `${type}/${name}`))
  return text.split(/([\w$]+\/[\w.-]*\w)/).map((part) => {
    const [type, name] = part.split('/')
    return known.has(part) || (name && hasUnnamed(mesh, type)) ? actorLink({ type, name }) : part
  })
}

/** Long calls, the longest first. They need not be faults: hosts warn of unusual ones. */
export function workingActors({ metrics }) {
  const working = metrics
    .flatMap(({ actors = [] }) => actors)
    .map(({ type, name, running, waiting, waitingMs, isStarting }) => {
      const forMs = Math.max(running?.forMs ?? 0, waiting > 0 ? waitingMs : 0)
      const run = running?.method === '#lock' ? 'locked by a transaction' : `running ${running?.method}()`
      const work = isStarting ? 'starting' : running ? run : 'busy'
      const saved = running?.checkpoints ? `, last checkpoint ${duration(running.checkpoints.agoMs)} ago` : ''
      const behind = waiting > 0 ? `, with ${plural(waiting, 'call')} in line` : ''
      return { type, name, forMs, cause: `${work} for ${duration(running?.forMs ?? forMs)}${saved}${behind}` }
    })
  return working.filter(({ forMs }) => forMs >= LONG_MS).sort((a, b) => b.forMs - a.forMs)
}

const ActorLines = ({ title, actors }) =>
  actors.length > 0 &&
  html`<section>
    <h2>${title}</h2>
    <ul class="lines">
      ${actors.slice(0, SHOWN).map((actor) => html`<li>${actorLink(actor)} <span class="soft">${actor.cause}</span></li>`)}
      ${actors.length > SHOWN && html`<li><a href="#/actors/">More…</a></li>`}
    </ul>
  </section>`

/** The busiest, the slowest and those that fail most, by their names: rows that change places cannot be read. */
function Methods({ mesh }) {
  const { methods, since } = recentMethods(mesh)
  const top = (key) =>
    methods
      .filter((method) => method[key] > 0)
      .sort((a, b) => b[key] - a[key])
      .slice(0, SHOWN)
  const shown = [...new Set(['perSecond', 'ms', 'failed'].flatMap(top))].sort((a, b) =>
    a.name.localeCompare(b.name),
  )
  const total = methods.reduce((sum, { perSecond }) => sum + perSecond, 0)
  const row = ({ name, perSecond, ms, failed, codes, lastError }) => html`<tbody key=${name}>
    <tr>
      <td><a href=${`#/actors/${encodeURIComponent(name.split('.')[0])}`}>${name}</a></td>
      <td class="wide bar"><span class="track"><span class="active" style=${{ width: `${(100 * perSecond) / total || 0}%` }}></span></span></td>
      <td class="number">${rate(perSecond)}</td>
      <td class="number">${duration(ms)}</td>
      <td class=${`number ${failed > 0 ? 'bad' : 'soft'}`}>${failed}</td>
    </tr>
    ${
      failed > 0 &&
      html`<tr><td colspan="5" class="soft detail">
        ${codes.join(', ')}${lastError && html`. Last on ${actorLink(lastError)}: ${lastError.text}`}
      </td></tr>`
    }
  </tbody>`
  return html`<section>
    <div class="row spread"><h2>Methods</h2><span class="soft">${since}</span></div>
    ${
      shown.length === 0
        ? html`<p class="empty">No method was called.</p>`
        : html`<table>
            <thead><tr><th>Method</th><th class="wide">Share of the calls</th><th class="number">Calls/s</th><th class="number">Time</th><th class="number">Errors</th></tr></thead>
            ${shown.map(row)}
          </table>`
    }
  </section>`
}
