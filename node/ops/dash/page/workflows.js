// The open and failed workflows of one actor, each as a time line.

import { badge, html } from './html.js'
import { duration, plural, time } from './words.js'

const TONES = { done: 'good', failed: 'bad', cancelled: 'warn', running: 'active', waiting: 'soft' }
export const DUE = { step: 'next attempt', until: 'times out', sleep: 'ends' }

/** Shows nothing while there are none. */
export const Workflows = ({ workflows = [] }) =>
  workflows.map(({ id, method, status, startedAt, error, steps }) => {
    const times = steps.map((step) => step.endedAt ?? step.errors.at(-1)?.at ?? step.startedAt)
    const end = Math.max(startedAt + 1, ...times, error ? 0 : Date.now())
    return html`<section key=${id}>
      <div class="row">
        <h2>Workflow "${id}"</h2>
        ${badge(TONES[status], status)}
        <span class="soft">method ${method}, began ${time(startedAt)}</span>
      </div>
      ${error && html`<p class="bad">${error}</p>`}
      <ol class="timeline">${steps.map((step) => html`<${Step} key=${step.name} ...${step} start=${startedAt} end=${end} />`)}</ol>
    </section>`
  })

function Step({ name, kind, status, attempts, startedAt, start, end, endedAt = end, dueAt, errors }) {
  const tookMs = Math.max(0, endedAt - startedAt)
  const share = (ms) => `${(100 * Math.max(0, ms)) / (end - start)}%`
  const facts = [
    kind !== 'turn' && duration(tookMs),
    attempts > 1 && plural(attempts, 'attempt'),
    dueAt && `${DUE[kind]} in ${duration(Math.max(0, dueAt - Date.now()))}`,
  ]
  return html`<li>
    <span><strong>${name}</strong> <span class="soft">${kind}</span></span>
    <span class="track" title=${time(startedAt)}>
      <span class=${TONES[status]} style=${{ marginLeft: share(startedAt - start), width: share(tookMs) }}></span>
    </span>
    <span><span class=${TONES[status]}>${status}</span> <span class="soft">${facts.filter(Boolean).join(', ')}</span></span>
    ${errors.map(({ at, text }) => html`<small class=${status === 'done' ? 'soft' : 'bad'}>${time(at)}: ${text}</small>`)}
  </li>`
}
