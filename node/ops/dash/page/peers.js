// Every machine, with its load, its disk and its processes.

import { badge, facts, html } from './html.js'
import { actorsIn, isOfApp } from './mesh.js'
import { isThere } from './standing.js'
import { bytes, duration, plural, sentence } from './words.js'

const TONES = { alive: 'good', suspect: 'warn', busy: 'warn', dead: 'bad', left: 'soft' }

/** A commit is known by its beginning, and an image's tag by its end. */
const short = (release) => (release?.length > 16 ? `${release.slice(0, 7)}…${release.slice(-8)}` : release)

const percent = (share) => `${Math.round(100 * share)} %`

const metricsOf = ({ metrics }, { peerId }) => metrics.find(({ peer }) => peer.peerId === peerId) ?? {}

export const Peers = ({ mesh }) => html`<h1>${plural(mesh.members.length, 'peer')}</h1>
  ${mesh.status.rollOut && html`<p>${badge('active', `rollout: ${mesh.status.rollOut}`)}</p>`}
  <${Upgrade} upgrade=${mesh.status.upgrade} />
  <div class="columns">
    ${mesh.members.map((member) => html`<${PeerCard} key=${member.peerId} ...${{ mesh, member }} isWhole />`)}
  </div>`

/** Shown only while the mesh version is below the newest of this release. */
export const Upgrade = ({ upgrade }) =>
  upgrade &&
  upgrade.phase !== 'current' &&
  html`<p class="soft">
    ${badge('active', `mesh version ${upgrade.meshVersion}`)} ${sentence(upgrade.text)}
    ${upgrade.heldBack.length > 0 && ` Held back until then: ${upgrade.heldBack.join('; ')}.`}
  </p>`

export function PeerCard({ mesh, member, isWhole }) {
  const { peerId, name, liveness, head, expelled, sinceMs, actors, role, relay, labels, addresses } = member
  const { disk, missing } = metricsOf(mesh, member)
  const measured = (member.processes ?? [member])
    .map((each) => metricsOf(mesh, each))
    .filter(({ memory }) => memory)
  const sum = (amount) => measured.reduce((total, each) => total + amount(each), 0)
  const ifMeasured = (text) => (measured.length > 0 ? text : undefined)
  const kept = actorsIn(
    mesh.groups
      .filter(isOfApp)
      .filter(({ replicas }) => replicas.some((replica) => replica.peerId === peerId)),
  )
  const load = [
    ['Actors', actors.toLocaleString('en')],
    ['CPU', ifMeasured(percent(sum(({ processor }) => processor)))],
    ['Memory', ifMeasured(bytes(sum(({ memory }) => memory.rss)))],
  ]
  const more = [
    ['Replicas', isThere(member) ? kept.toLocaleString('en') : undefined],
    ['Disk used', disk && bytes(Object.values(disk.used).reduce((sum, each) => sum + each, 0))],
    ['Disk free', disk && bytes(disk.free)],
    ['Role', role],
    ['actor-mesh', mesh.status.upgrade?.releases.find(({ peer }) => peer.peerId === peerId)?.release],
    [
      'Event loop lag',
      ifMeasured(duration(Math.max(0, ...measured.map(({ eventLoop }) => eventLoop.p99Ms)))),
    ],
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
    ${member.processes && html`<${Processes} ...${{ mesh, member }} />`}
    ${isWhole && html`<p class="soft"><code>${notes.join(' · ')}</code></p>`}
    ${liveness === 'alive' && missing && html`<p class="warn">${missing}</p>`}
  </section>`
}

function Processes({ mesh, member }) {
  const row = (process, n) => {
    const { peerId, name, release, host, actors, silent } = process
    const { processor, memory } = metricsOf(mesh, process)
    return html`<tr key=${peerId}>
      <td>${name} <code class="soft">${short(release)}</code> ${n === 0 && badge('soft', 'holder')}${silent && badge('warn', 'silent')}</td>
      <td class="number">${host ? actors.toLocaleString('en') : 'only calls'}</td>
      <td class="number">${memory && percent(processor)}</td>
      <td class="number">${memory && bytes(memory.rss)}</td>
    </tr>`
  }
  return html`<table>
    <thead><tr><th>Process</th><th class="number">Actors</th><th class="number">CPU</th><th class="number">Memory</th></tr></thead>
    <tbody>${member.processes.map(row)}</tbody>
  </table>`
}
