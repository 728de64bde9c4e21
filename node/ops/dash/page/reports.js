// What became of the actors of lost peers, as a time line with the newest first.

import { actorLink, html } from './html.js'
import { actorsIn, hasUnnamed } from './mesh.js'
import { plural, sentence, time } from './words.js'

export function Reports({ mesh }) {
  const names = new Map(mesh.members.map(({ peerId, name }) => [peerId, name]))
  const nameOf = (boot) => names.get(boot.split('/')[0]) ?? boot.slice(0, 12)
  const isBack = (boot) =>
    mesh.members.some(({ peerId, liveness }) => boot.startsWith(peerId) && liveness === 'alive')
  const known = new Map(mesh.actors.map((actor) => [`${actor.type}/${actor.name}`, actor]))
  const row = ({ actor, count, detail }) => {
    const now = known.get(actor)
    const where = now ? `${now.status}${now.peer ? ` on ${now.peer.name}` : ''}` : 'deleted'
    const then = detail.replace(/12D3\w+/g, nameOf)
    if (count !== undefined)
      return html`<li>${plural(count, 'actor')} of ${actor} <span class="soft">${then}</span></li>`
    if (!now && hasUnnamed(mesh, actor.split('/')[0]))
      return html`<li>${actor} <span class="soft">${then}</span></li>`
    return html`<li>${now ? actorLink(now) : actor} <span class="soft">${then}; now ${where}</span></li>`
  }
  return html`<h1>Lost peers</h1>
    ${mesh.reports.length === 0 && html`<section class="empty">No peer was lost. If one is, this page says what became of its actors.</section>`}
    ${[...mesh.reports].reverse().map(({ id, kind, at, boot, cause, actors, more }) => {
      const outcomes = Map.groupBy(actors, ({ outcome }) => outcome)
      return html`<section key=${id} class="moment">
        <div class="row spread"><h2>${kind === 'rescue' ? `${nameOf(boot)} rescued the registry` : `${nameOf(boot)} was lost${isBack(boot) ? ', and is back' : ''}`}</h2><span class="soft">${time(at)}</span></div>
        <p class="soft">${sentence(cause.replace('its peer', 'the peer'))}</p>
        ${[...outcomes].map(
          ([outcome, those]) => html`<details key=${outcome}>
          <summary>${plural(actorsIn(those), 'actor')} ${outcome}</summary>
          <ul class="lines">${those.map(row)}</ul>
        </details>`,
        )}
        ${more > 0 && html`<p>${plural(more, 'more actor')}${actors.at(-1).outcome === 'recovered' && ' recovered'}</p>`}
      </section>`
    })}`
}
