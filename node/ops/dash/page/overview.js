// The first view: what needs a person, whether the data is safe, which peers are live, and what the methods do.

import { viewAddress } from './address.js'
import { Chart } from './chart.js'
import { DeadLetters, useLetters } from './dead-letters.js'
import { actorLink, html } from './html.js'
import { actorsIn, isOfApp, ratesOf, recentMethods } from './mesh.js'
import { Migrations } from './migrations.js'
import { PeerCard } from './peers.js'
import { RunningJobs } from './pool-jobs.js'
import { Verdict } from './verdict.js'
import { bytes, duration, plural, rate, time } from './words.js'

const SHOWN = 10
/** Shorter calls are over before anybody has read their line. */
const LONG_MS = 1000

export function Overview({ mesh }) {
  const { times, calls, errors, ms } = ratesOf(mesh)
  const members = mesh.members.filter(({ liveness }) => liveness !== 'left')
  const letters = useLetters(mesh)
  return html`<${Verdict} mesh=${mesh} showsLetters=${letters[0].length > 0} />
    <${ActorLines} title="Actors that do not answer" status="waiting" actors=${silentActors(mesh)} />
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
    <${ActorLines} title="Long-running work" status="busy" actors=${workingActors(mesh)} />`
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

/** The actors that wait: by name, and those of whole shards by their type and cause. */
function silentActors({ groups }) {
  const waiting = groups.filter(({ status, count }) => status === 'waiting' && count > 0)
  const shards = waiting.filter((group) => group.shard && isOfApp(group))
  const alike = Map.groupBy(shards, ({ type, cause }) => `${type} ${cause}`)
  return [
    ...Array.from(alike.values(), (those) => ({ ...those[0], count: actorsIn(those) })),
    ...waiting.filter(({ shard }) => !shard),
  ]
}

const linkTo = ({ type, name, count }) =>
  name === undefined
    ? html`<a href=${viewAddress('actors', { type })}>${plural(count, `${type} actor`)}</a>`
    : actorLink({ type, name })

const ActorLines = ({ title, status, actors }) =>
  actors.length > 0 &&
  html`<section>
    <h2>${title}</h2>
    <ul class="lines">
      ${actors.slice(0, SHOWN).map((actor) => html`<li>${linkTo(actor)} <span class="soft">${actor.cause}</span></li>`)}
      ${actors.length > SHOWN && html`<li><a href=${viewAddress('actors', { status })}>More…</a></li>`}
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
  const row = ({ name, type, perSecond, ms, failed, codes, lastError }) => html`<tbody key=${name}>
    <tr>
      <td><a href=${viewAddress('actors', { type })}>${name}</a></td>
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
