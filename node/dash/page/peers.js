// Every peer, with its load and its disk.

import { html } from './html.js'
import { bytes, duration } from './words.js'

export function Peers({ mesh }) {
  const figures = new Map(mesh.figures.map((each) => [each.peer.peerId, each]))
  const kept = new Map()
  for (const { keepers, count } of mesh.groups)
    for (const { peerId } of keepers) kept.set(peerId, (kept.get(peerId) ?? 0) + count)
  return html`<h1>Peers</h1>
    <section class="scroll">
      <table>
        <thead>
          <tr><th scope="col">Peer</th><th scope="col">State</th><th scope="col" class="number">Runs</th>
            <th scope="col" class="number">Keeps</th><th scope="col" class="number">Cores</th>
            <th scope="col" class="number">Delay</th><th scope="col" class="number">Memory</th>
            <th scope="col" class="number">Disk</th><th scope="col" class="number">Free</th></tr>
        </thead>
        <tbody>
          ${mesh.members.map((member) => {
            const measured = figures.get(member.peerId)
            const { processor, eventLoop, memory, disk } = measured ?? {}
            const used = disk && Object.values(disk.used).reduce((sum, each) => sum + each, 0)
            return html`<tr key=${member.peerId}>
              <td title=${member.peerId}>${member.name}${member.head && html` <span class="soft">head</span>`}</td>
              <td class=${member.liveness === 'alive' ? 'good' : 'bad'}>
                ${member.expelled ? 'expelled' : member.liveness} ${measured?.missing && html`<span class="warn">${measured.missing}</span>`}
              </td>
              <td class="number">${member.actors}</td>
              <td class="number">${kept.get(member.peerId) ?? 0}</td>
              <td class="number">${processor?.toFixed(2)}</td>
              <td class="number">${eventLoop && duration(eventLoop.p99Ms)}</td>
              <td class="number">${memory && bytes(memory.rss)}</td>
              <td class="number">${disk && bytes(used)}</td>
              <td class="number">${disk && bytes(disk.free)}</td>
            </tr>`
          })}
        </tbody>
      </table>
      <p class="soft">Runs, Keeps: actors that live on the peer, and that have a copy there. Actors on the head have up to five copies.</p>
      <p class="soft">Cores: processors that the peer uses.</p>
      <p class="soft">Delay: how late the timers of a peer were in the last seconds. A long one means that its process is busy.</p>
    </section>`
}
