// The consumers of the change feed: where each runs, and how far it is behind.

import { useEffect } from 'preact/hooks'
import { badge, html } from './html.js'
import { ask, useAnswer } from './mesh.js'
import { duration } from './words.js'

const TONES = { following: 'good', copying: 'active', waiting: 'warn', failing: 'bad' }

/** Shows nothing if the app declares none. */
export function Consumers({ mesh }) {
  const [{ value = [] }, look] = useAnswer(() => ask('consumers', {}))
  useEffect(() => void (document.hidden || look()), [mesh.groups])
  if (value.length === 0) return null
  return html`<section>
    <h2>Consumers</h2>
    <table>
      <thead><tr><th>Consumer</th><th>Type</th><th>Host</th><th class="wide">State</th><th class="number">Lag</th></tr></thead>
      ${value.map(row)}
    </table>
  </section>`
}

const row = ({ name, type, peer, phase, progress, lagMs, why }) => html`<tbody key=${name}>
  <tr>
    <td>${name}</td>
    <td><a href=${`#/actors/${encodeURIComponent(type)}`}>${type}</a></td>
    <td>${peer?.name}</td>
    <td class="wide">${badge(TONES[phase], phase === 'copying' ? `copying, ${Math.floor(100 * progress)}%` : phase)}</td>
    <td class="number">${lagMs === null ? 'unknown' : lagMs === 0 ? 'none' : duration(lagMs)}</td>
  </tr>
  ${why && html`<tr><td colspan="5" class="soft detail">${why}</td></tr>`}
</tbody>`
