import { render } from 'preact'
import { Actor } from './actor.js'
import { Actors } from './actors.js'
import { useAddress, viewAddress } from './address.js'
import { badge, html } from './html.js'
import { useMesh } from './mesh.js'
import { OpenWorkflows } from './open-workflows.js'
import { Overview } from './overview.js'
import { Peers } from './peers.js'
import { PoolJobs } from './pool-jobs.js'
import { Reports } from './reports.js'
import { findingsOf } from './verdict.js'
import { time } from './words.js'

const VIEWS = {
  '': ['Overview', Overview],
  actors: ['Actors', Actors],
  workflows: ['Workflows', OpenWorkflows],
  jobs: ['Jobs', PoolJobs],
  peers: ['Peers', Peers],
  reports: ['Reports', Reports],
}

/** Says why the page is out of date, and since when. */
function OutOfDate({ mesh: { status, error, heardAt } }) {
  // A dev server is away for a moment at each save.
  const isSaving = status?.development && error.code !== undefined
  return html`<section class=${`verdict ${isSaving ? 'soft' : 'bad'}`} role="alert">
    <h2>${heardAt ? `This page is out of date. It shows the mesh at ${time(heardAt)}` : 'This page cannot show the mesh'}</h2>
    <p>${isSaving ? 'The dev server is loading a saved file, or has ended.' : error.message}</p>
  </section>`
}

/** In the header of every view. */
function Connection({ mesh, isOverview }) {
  if (mesh.error) return badge('bad', 'out of date')
  if (mesh.status === undefined) return null
  const [[tone, worst]] = findingsOf(mesh)
  if (tone === 'bad' && !isOverview) return html`<a class="badge bad" href="#/">${worst}</a>`
  return badge(tone === 'bad' ? 'soft' : 'good', `through ${mesh.status.name}`)
}

function Page() {
  const mesh = useMesh()
  const { view: asked, name, search, setSearch, visit } = useAddress()
  const view = Object.hasOwn(VIEWS, asked) ? asked : ''
  const View = view === 'actors' && name !== undefined ? Actor : VIEWS[view][1]
  return html`<header>
      <strong><img src="logo.svg" alt="" width="26" height="26" /> actor-mesh</strong>
      <nav aria-label="Views">
        ${Object.entries(VIEWS).map(([path, [title]]) => html`<a href=${viewAddress(path)} aria-current=${path === view ? 'page' : undefined}>${title}</a>`)}
      </nav>
      <${Connection} mesh=${mesh} isOverview=${view === ''} />
    </header>
    <main>
      ${mesh.error && html`<${OutOfDate} mesh=${mesh} />`}
      <div class=${mesh.error ? 'stack old' : 'stack'}>
        ${
          mesh.status === undefined
            ? !mesh.error && html`<p>Asking the node…</p>`
            : html`<${View} key=${visit} type=${search.type} ...${{ mesh, name, search, setSearch }} />`
        }
      </div>
    </main>`
}

render(html`<${Page} />`, document.body)
