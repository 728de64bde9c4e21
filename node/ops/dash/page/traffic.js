// Who follows one actor, and what has failed there.

import { badge, html } from './html.js'
import { time } from './words.js'

export const Traffic = ({ connections, connectionCount, watches, watchCount, errors }) =>
  html`<div class="columns">
    <${Lines} title="Connections" count=${connectionCount} none="None is open." lines=${connections.map(connectionLine)} />
    <${Lines} title="Watches" count=${watchCount} none="Nobody watches." lines=${watches.map(watchLine)}
      note="Equal watches through one peer count once." />
    <${Lines} title="Recent errors" count=${errors.length} none="Its host has seen none." lines=${errors.map(errorLine)} />
  </div>`

const connectionLine = ({ id, user, peer }) =>
  html`<li title=${id}>${user ?? id} <span class="soft">${peer ? `through ${peer}` : 'waits for its socket'}</span></li>`

const watchLine = ({ call, peer }) =>
  html`<li><code>${call}</code> <span class="soft">through ${peer}</span></li>`

const errorLine = ({ method, code, text, count, at }) => html`<li>
  <code>${method}</code> <span class="soft">${code}, ${count > 1 && `${count} times, last `}at ${time(at)}</span>
  <div class="bad">${text}</div>
</li>`

const Lines = ({ title, count, none, note, lines }) => html`<section aria-label=${title}>
  <div class="row"><h2>${title}</h2>${count > 0 && badge('soft', count.toLocaleString('en'))}</div>
  ${count === 0 ? html`<p class="soft">${none}</p>` : html`<ul class="lines">${lines}</ul>`}
  ${count > lines.length && html`<p class="soft">These are the first ${lines.length}.</p>`}
  ${count > 0 && note && html`<p class="soft"><small>${note}</small></p>`}
</section>`
