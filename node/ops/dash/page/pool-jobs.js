// The jobs of pools, with their progress and their failed inputs.

import { useEffect, useState } from 'preact/hooks'
import { ask } from './ask.js'
import { Confirm } from './confirm.js'
import { actorLink, badge, html } from './html.js'
import { useAnswer } from './mesh.js'
import { duration, plural, sentence } from './words.js'

/** On the overview. */
const SHOWN_JOBS = 5
const SHOWN_FAILURES = 5

const WAITS = {
  inputs: ['active', 'needs inputs'],
  reader: ['warn', 'needs a reader'],
  failures: ['bad', 'too many failures'],
  workers: ['warn', 'needs workers'],
}

const isRunning = ({ status }) => status === 'running'

/** `[{ jobs, error }, refresh]`. The running jobs come first, and then the newest. */
function useJobs(beat) {
  const [{ value, error }, look] = useAnswer(() => ask('pools/list', {}))
  useEffect(() => void (document.hidden || look()), [beat])
  const jobs = value?.toSorted((a, b) => isRunning(b) - isRunning(a) || b.startedAt - a.startedAt)
  return [{ jobs, error }, look]
}

export function PoolJobs({ mesh }) {
  const [{ jobs, error }, look] = useJobs(mesh.status)
  if (error) return html`<section class="bad" role="alert">${error.message}</section>`
  if (jobs === undefined) return html`<p>Asking for the jobs…</p>`
  return html`<h1>${plural(jobs.filter(isRunning).length, 'running job')}</h1>
    ${
      jobs.length === 0
        ? html`<section class="empty">No pool has a job. "mesh submit" starts one.</section>`
        : html`<section><${JobList} jobs=${jobs} look=${look} /></section>`
    }`
}

/** Shows nothing while no job runs. */
export function RunningJobs({ mesh }) {
  const [{ jobs = [] }, look] = useJobs(mesh.groups)
  const running = jobs.filter(isRunning)
  if (running.length === 0) return null
  return html`<section>
    <div class="row spread"><h2>Running jobs</h2><a href="#/jobs">All ${plural(jobs.length, 'job')}</a></div>
    <${JobList} jobs=${running.slice(0, SHOWN_JOBS)} look=${look} />
  </section>`
}

function JobList({ jobs, look }) {
  const [asked, setAsked] = useState(undefined)
  return html`<ul class="lines">${jobs.map((job) => html`<${Job} key=${job.name} job=${job} setAsked=${setAsked} />`)}</ul>
    <${Confirm} question=${asked} close=${() => setAsked(undefined)} done=${look} />`
}

function statusOf({ status, waitsFor, failed }) {
  if (status === 'running') return WAITS[waitsFor] ?? ['active', status]
  return [status === 'cancelled' ? 'soft' : failed > 0 ? 'warn' : 'good', status]
}

function Job({ job, setAsked }) {
  const { name, type, workers, status, total, hasAllInputs, done, failed, why, startedAt, endedAt } = job
  const [isOpen, setOpen] = useState(false)
  const cancel = {
    text: `Cancel ${name}? Its unfinished inputs are dropped. Its results and failures stay.`,
    act: () => ask('pools/cancel', { name }),
  }
  const retry = {
    text: `Try ${plural(failed, 'failed input')} of ${name} again?`,
    act: () => retryFailed(name),
  }
  const inputs = `${total.toLocaleString('en')}${isRunning(job) && !hasAllInputs ? '+' : ''}`
  const counts = `${done.toLocaleString('en')} of ${inputs} done`
  const share = (tone, count) =>
    count > 0 && html`<span class=${tone} style=${{ width: `${(100 * count) / total}%` }}></span>`
  return html`<li class="job">
    <div class="row">
      <strong>${name}</strong> ${badge(...statusOf(job))}
      <span class="soft grow">${workers} × ${type}, ${duration(Math.max(1, (endedAt ?? Date.now()) - startedAt))}</span>
      <span>${counts}</span>
      ${failed > 0 && status !== 'cancelled' && html`<button onClick=${() => setAsked(retry)}>Retry</button>`}
      ${isRunning(job) && html`<button onClick=${() => setAsked(cancel)}>Cancel</button>`}
    </div>
    <div class="progress" role="progressbar" aria-label=${`Progress of ${name}`} aria-valuenow=${done + failed} aria-valuemax=${total} aria-valuetext=${counts}>
      ${share({ running: 'active', finished: 'good', cancelled: 'soft' }[status], done)}${share('bad', failed)}
    </div>
    ${why && html`<p class="soft">${sentence(why.replace(/\.$/, ''))}</p>`}
    ${
      failed > 0 &&
      html`<details onToggle=${(event) => setOpen(event.target.open)}>
        <summary class="bad">${plural(failed, 'failed input')}</summary>
        ${isOpen && html`<${Failures} name=${name} failed=${failed} />`}
      </details>`
    }
  </li>`
}

async function retryFailed(name) {
  const { retried, refused } = await ask('pools/retry', { name })
  if (refused.length === 0) return
  throw new Error(
    `${plural(retried, 'input')} retried, and ${refused.length} left, because a retry would repeat their writes. "mesh pool <job> --retry --force" retries those too.`,
  )
}

function Failures({ name, failed }) {
  const [{ value, error }, look] = useAnswer(() => ask('pools/failures', { name, limit: SHOWN_FAILURES }))
  useEffect(() => void look(), [failed])
  if (error) return html`<p class="bad" role="alert">${error.message}</p>`
  if (value === undefined) return null
  const rest =
    value.length === 0 ? 'They were skipped.' : '"mesh pool <job> --failed" lists all that were not skipped.'
  return html`<ul class="lines">${value.map(failureLine)}</ul>
    ${failed > value.length && html`<p class="soft">${rest}</p>`}`
}

/** The message of the error begins with the worker, and names the input. */
function failureLine({ index, worker, error }) {
  const [type] = worker.split('/')
  const name = worker.slice(type.length + 1)
  return html`<li key=${index}><p>${error.name}: ${actorLink({ type, name })}${error.message.replace(worker, '')}</p></li>`
}
