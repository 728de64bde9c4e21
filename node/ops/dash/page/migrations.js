// Migrations that have not ended well, and index replicas that are not as they should be. A calm mesh has neither.

import { html } from './html.js'
import { plural, sentence } from './words.js'

export function Migrations({ mesh: { status, metrics } }) {
  const { migrations = [] } = status
  const replicas = metrics.flatMap(({ indexes = [] }) => indexes)
  const indexes = [...Map.groupBy(replicas, ({ title, text }) => `${title} ${text}`).values()]
  if (migrations.length + indexes.length === 0) return null
  return html`<section>
    <h2>Migrations and indexes</h2>
    <ul class="lines">${migrations.map(migrationLine)}${indexes.map(indexLine)}</ul>
  </section>`
}

function migrationLine({ type, version, isDowngrade, phase, progress, converted, failed }) {
  const counts = `${plural(converted, 'state')} converted${failed > 0 ? `, ${failed} failed` : ''}.`
  return html`<li>
    <span>${type} ${isDowngrade ? 'back to' : 'to'} version ${version}</span>${' '}
    ${phase === 'running' && html`<progress aria-label=${`Migration of ${type}`} value=${progress}></progress>`}${' '}
    <span class="soft">${phase === 'waiting' ? 'It waits until no host with an older class has actors of it.' : counts}</span>
  </li>`
}

function indexLine(alike) {
  const [{ title, text }] = alike
  return html`<li>
    <span>${title} on ${alike.map(({ peer }) => peer.name).join(', ')}</span> <span class="soft">${sentence(text)}</span>
  </li>`
}
