import { render } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { Actor } from './actor.js'
import { Actors } from './actors.js'
import { badge, html } from './html.js'
import { useMesh } from './mesh.js'
import { OpenWorkflows } from './open-workflows.js'
import { Overview } from './overview.js'
import { Peers } from './peers.js'
import { PoolJobs } from './pool-jobs.js'
import { Reports } from './reports.js'

const VIEWS = {
  '': ['Overview', Overview],
  actors: ['Actors', Actors],
  workflows: ['Workflows', OpenWorkflows],
  jobs: ['Jobs', PoolJobs],
  peers: ['Peers', Peers],
  reports: ['Reports', Reports],
}

/** The parts of the address behind `#/`. */
const placeNow = () => location.hash.slice(2).split('/').map(decodeURIComponent)

function Page() {
  const mesh = useMesh()
  const [place, setPlace] = useState(placeNow)
  useEffect(() => {
    const moved = () => setPlace(placeNow())
    addEventListener('hashchange', moved)
    return () => removeEventListener('hashchange', moved)
  }, [])
  const [view, type, name] = place
  const [, View] = VIEWS[view] ?? VIEWS['']
  const { status, error } = mesh
  // A dev server is away for a moment at each save.
  const away = status?.development
    ? ['soft', 'The dev server is loading a saved file, or has ended.']
    : ['bad', error?.message]
  return html`<header>
      <strong><img src="logo.svg" alt="" width="26" height="26" /> actor-mesh</strong>
      <nav aria-label="Views">
        ${Object.entries(VIEWS).map(([path, [title]]) => html`<a href=${`#/${path}`} aria-current=${path === view ? 'page' : undefined}>${title}</a>`)}
      </nav>
      ${error ? badge(away[0], 'not connected') : status && badge('good', `through ${status.name}`)}
    </header>
    <main>
      ${error && html`<section class=${`verdict ${away[0]}`} role="alert">${away[1]}</section>`}
      ${
        status === undefined
          ? !error && html`<p>Asking the node…</p>`
          : name === undefined
            ? html`<${View} key=${place.join('/')} mesh=${mesh} type=${type} />`
            : html`<${Actor} key=${`${type}/${name}`} ...${{ mesh, type, name }} />`
      }
    </main>`
}

render(html`<${Page} />`, document.body)
