// What became of the actors of lost peers, as a time line with the newest first.

import { actorLink, html } from './html.js'
import { actorsIn, machineName } from './mesh.js'
import { plural, sentence, time } from './words.js'

export function Reports({ mesh }) {
  const nameOf = (boot) =>
    `${boot.includes('.') ? 'a process of ' : ''}${machineName(mesh, boot) ?? boot.slice(0, 12)}`
  const isBack = (boot) =>
    mesh.members.some(({ peerId, liveness }) => boot.startsWith(`${peerId}/`) && liveness === 'alive')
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
        <div class="row spread"><h2>${kind === 'rescue' ? `${nameOf(boot)} rescued the registry` : `${nameOf(boot)} was lost${isBack(boot) ? ', and is back' : ''}`}</h2><span class="soft">${time(at)}</span></div>
        <p class="soft">${sentence(cause.replace('its peer', 'the peer'))}</p>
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
