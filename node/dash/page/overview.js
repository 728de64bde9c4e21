// The first view: which method fails or is slow, which actor is stuck, and what to do.

import { Chart } from './chart.js'
import { DeadLetters } from './dead-letters.js'
import { html } from './html.js'
import { hasUnnamed, ratesOf, recentMethods, warningsOf } from './mesh.js'
import { duration, plural, rate } from './words.js'

const TOP = 5
/** A call that runs for longer, or a mailbox that waits for longer, is worth a look. */
const STUCK_MS = 1000

function Top({ title, methods, by, cells, since, detail }) {
  const top = methods
    .filter((method) => by(method) > 0)
    .sort((a, b) => by(b) - by(a))
    .slice(0, TOP)
  return html`<section>
    <h2>${title}</h2>
    <table>
      ${top.map(
        (method) => html`<tr key=${method.name}>
          <td><a href=${`#/actors/${encodeURIComponent(method.name.split('.')[0])}`}>${method.name}</a></td>
          ${cells(method).map((cell) => html`<td class="number">${cell}</td>`)}
        </tr>
        ${detail?.(method)}`,
      )}
    </table>
    <p class="soft">${top.length === 0 && 'None '}${since}</p>
  </section>`
}

/** Actors that do not answer now, the longest wait first, each with its cause. */
export function stuckActors({ actors, figures }) {
  const busy = figures.flatMap(({ actors: own = [] }) => own)
  const slow = busy.flatMap((actor) => {
    const { type, name, running, waiting, waitingMs, isStarting } = actor
    const forMs = Math.max(running?.forMs ?? 0, waiting > 0 ? waitingMs : 0)
    if (forMs < STUCK_MS) return []
    const why = isStarting
      ? 'it is being loaded'
      : running
        ? `${running.method} has been running for ${duration(running.forMs)}`
        : 'its calls wait'
    return { type, name, forMs, why: waiting > 0 ? `${why}; ${plural(waiting, 'call')} behind it` : why }
  })
  const down = actors
    .filter(({ status }) => status === 'waiting' || status === 'dead')
    .map(({ type, name, status, cause }) => ({
      type,
      name,
      forMs: Number.POSITIVE_INFINITY,
      why: cause || status,
    }))
  const all = new Map([...slow, ...down].map((actor) => [`${actor.type}/${actor.name}`, actor]))
  return [...all.values()].sort((a, b) => b.forMs - a.forMs)
}

export const actorLink = ({ type, name }) =>
  html`<a href=${`#/actors/${encodeURIComponent(type)}/${encodeURIComponent(name)}`}>${type}/${name}</a>`

const errorsRow = ({ codes, lastError }) => html`<tr>
  <td colspan="2" class="soft detail">
    ${codes.join(', ')}${lastError && html`<br />Last on ${actorLink(lastError)}: ${lastError.text}`}
  </td>
</tr>`

/** A sentence in which the names of actors lead to them. */
function Linked({ text, mesh }) {
  const known = new Set(mesh.actors.map(({ type, name }) => `${type}/${name}`))
  return text.split(/([\w$]+\/[\w.-]*\w)/).map((part) => {
    const [type, name] = part.split('/')
    return known.has(part) || (name && hasUnnamed(mesh, type)) ? actorLink({ type, name }) : part
  })
}

export function Overview({ mesh }) {
  const { methods, since } = recentMethods(mesh)
  const warnings = warningsOf(mesh)
  const notes = mesh.status.risks.filter(({ intended }) => intended)
  const stuck = stuckActors(mesh)
  return html`<h1>Overview</h1>
    <section aria-live="polite">
      <h2>Warnings</h2>
      ${warnings.length + notes.length === 0 && html`<p class="good">All is well.</p>`}
      <ul class="plain">
        ${warnings.map((text) => html`<li key=${text}>⚠ <${Linked} text=${text} mesh=${mesh} /></li>`)}
        ${notes.map(({ text }) => html`<li key=${text} class="soft">Note: ${text}.</li>`)}
      </ul>
    </section>
    <section>
      <h2>Actors that do not answer</h2>
      ${stuck.length === 0 && html`<p class="soft">None</p>`}
      <ul class="plain">
        ${stuck.slice(0, 20).map(
          (actor) => html`<li key=${`${actor.type}/${actor.name}`}>
            ${actorLink(actor)} <span class="soft">${actor.why}</span>
          </li>`,
        )}
        ${stuck.length > 20 && html`<li><a href="#/actors">${stuck.length - 20} more</a></li>`}
      </ul>
    </section>
    <${DeadLetters} mesh=${mesh} />
    <div class="columns">
      <${Top} title="Slowest methods" methods=${methods} by=${({ ms }) => ms}
        cells=${({ ms }) => [duration(ms)]} since=${`on average, ${since}`} />
      <${Top} title="Busiest methods" methods=${methods} by=${({ perSecond }) => perSecond}
        cells=${({ perSecond }) => [`${rate(perSecond)}/s`]} since=${since} />
      <${Top} title="Failing methods" methods=${methods} by=${({ failed }) => failed}
        cells=${({ failed, calls }) => [`${failed} of ${Math.max(failed, calls)}`]}
        detail=${errorsRow} since=${since} />
    </div>
    <section>
      <h2>Calls and errors per second</h2>
      <${Chart} rates=${ratesOf(mesh.samples)} />
      <p class="soft">Calls are blue, errors red. The line begins when the page is opened.</p>
    </section>`
}
