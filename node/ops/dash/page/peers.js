// Every peer, with its load and its disk.

import { badge, facts, html } from './html.js'
import { actorsIn, isOfApp, isThere } from './mesh.js'
import { bytes, duration, plural } from './words.js'

const TONES = { alive: 'good', suspect: 'warn', busy: 'warn', dead: 'bad', left: 'soft' }

/** A commit is known by its beginning, and an image's tag by its end. */
const short = (release) => (release?.length > 16 ? `${release.slice(0, 7)}…${release.slice(-8)}` : release)

export const Peers = ({ mesh }) => html`<h1>${plural(mesh.members.length, 'peer')}</h1>
  ${mesh.status.rollOut && html`<p>${badge('active', `roll-out: ${mesh.status.rollOut}`)}</p>`}
  <div class="columns">
    ${mesh.members.map((member) => html`<${PeerCard} key=${member.peerId} ...${{ mesh, member }} isWhole />`)}
  </div>`

export function PeerCard({ mesh, member, isWhole }) {
  const { peerId, name, liveness, head, expelled, sinceMs, actors, role, relay, labels, addresses } = member
  const { processor, eventLoop, memory, disk, missing } =
    mesh.metrics.find(({ peer }) => peer.peerId === peerId) ?? {}
  const kept = actorsIn(
    mesh.groups
      .filter(isOfApp)
      .filter(({ replicas }) => replicas.some((replica) => replica.peerId === peerId)),
  )
  const load = [
    ['Actors', actors.toLocaleString('en')],
    ['Processor', memory && `${Math.round(100 * processor)} %`],
    ['Memory', memory && bytes(memory.rss)],
  ]
  const more = [
    ['Copies', isThere(member) ? kept.toLocaleString('en') : undefined],
    ['Disk used', disk && bytes(Object.values(disk.used).reduce((sum, each) => sum + each, 0))],
    ['Disk free', disk && bytes(disk.free)],
    ['Role', role],
    ['Timers late by', eventLoop && duration(eventLoop.p99Ms)],
    [`${liveness} for`, sinceMs > 0 ? duration(sinceMs) : undefined],
  ]
  const notes = [
    ...Object.entries(labels).map((pair) => pair.join('=')),
    ...(relay ? [`through ${relay.name}`] : addresses.map((address) => address.split('/p2p/')[0])),
  ]
  return html`<section class=${isThere(member) ? '' : 'gone'}>
    <div class="row spread">
      <h2 title=${peerId}>${name} <code class="soft" title=${`release ${member.release}`}>${short(member.release)}</code></h2>
      <span>${head && badge('active', 'head')} ${badge(TONES[liveness], expelled ? 'expelled' : liveness)}</span>
    </div>
    ${facts(isWhole ? [...load, ...more] : load)}
    ${isWhole && html`<p class="soft"><code>${notes.join(' · ')}</code></p>`}
    ${liveness === 'alive' && missing && html`<p class="warn">${missing}</p>`}
  </section>`
}
