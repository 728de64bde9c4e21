// What became of the actors of lost peers, as a time line with the newest first.

import { actorLink, html } from './html.js'
import { actorsIn, machineName } from './mesh.js'
import { plural, sentence, time } from './words.js'

/** The overview leads to a report for this long. */
const RECENT_MS = 24 * 3_600_000

/** The registry has stored these causes in the present tense, but the peer may be back by now. */
const IN_THE_PAST = new Map([
  ['its peer is dead', 'the peer had stopped answering'],
  [
    'its peer has no working link to most of its replicas',
    'the peer had no working link to most of its replicas',
  ],
])

const nameOfBoot = (mesh, boot) =>
  `${boot.includes('.') ? 'a process of ' : ''}${machineName(mesh, boot) ?? boot.slice(0, 12)}`

function titleOf(mesh, { kind, boot }) {
  const name = nameOfBoot(mesh, boot)
  if (kind === 'rescue') return `${name} rescued the registry`
  const isBack = mesh.members.some(
    ({ peerId, liveness }) => boot.startsWith(`${peerId}/`) && liveness === 'alive',
  )
  return `${name} was lost${isBack ? ', and is back' : ''}`
}

/** Shows nothing unless a peer was lost lately. */
export function LastReport({ mesh }) {
  const report = mesh.reports.at(-1)
  if (report === undefined || mesh.heardAt - report.at > RECENT_MS) return null
  return html`<p class="soft">
    ${time(report.at)}: ${titleOf(mesh, report)}. <a href="#/reports">Read the report of the recovery</a>
  </p>`
}

export function Reports({ mesh }) {
  const nameOf = (boot) => nameOfBoot(mesh, boot)
  const known = new Map(mesh.actors.map((actor) => [`${actor.type}/${actor.name}`, actor]))
  const row = ({ shard, count, detail }) => {
    const now = known.get(shard)
    const where = now ? `${now.status}${now.peer ? ` on ${now.peer.name}` : ''}` : 'deleted'
    const then = detail.replace(/12D3\w+(\.[0-9a-f]{12})?/g, nameOf)
    if (!shard.includes('/'))
      return html`<li>${plural(count, 'actor')} of ${shard} <span class="soft">${then}</span></li>`
    return html`<li>${now ? actorLink(now) : shard} <span class="soft">${then}; now ${where}</span></li>`
  }
  return html`<h1>Lost peers</h1>
    ${mesh.reports.length === 0 && html`<section class="empty">No peer was lost. If one is, this page says what became of its actors.</section>`}
    ${[...mesh.reports].reverse().map(({ id, kind, at, boot, cause, shards, more }) => {
      const outcomes = Map.groupBy(shards, ({ outcome }) => outcome)
      return html`<section key=${id} class="moment">
        <div class="row spread"><h2>${titleOf(mesh, { kind, boot })}</h2><span class="soft">${time(at)}</span></div>
        <p class="soft">${sentence(IN_THE_PAST.get(cause) ?? cause.replace('its peer', 'the peer'))}</p>
        ${[...outcomes].map(
          ([outcome, those]) => html`<details key=${outcome}>
          <summary>${plural(actorsIn(those), 'actor')} ${outcome}</summary>
          <ul class="lines">${those.map(row)}</ul>
        </details>`,
        )}
        ${more > 0 && html`<p>${plural(more, 'more actor')}${shards.at(-1).outcome === 'recovered' && ' recovered'}</p>`}
      </section>`
    })}`
}
