// Sends, alarms and workflows that have failed for good, of the mesh or of one actor, each with its cause.

import { useEffect, useState } from 'preact/hooks'
import { Confirm } from './confirm.js'
import { html } from './html.js'
import { ask } from './mesh.js'
import { plural, time } from './words.js'

const SHOWN = 50

/** Shows nothing while there are none. */
export function DeadLetters({ mesh, actor }) {
  const [letters, setLetters] = useState([])
  const [asked, setAsked] = useState(undefined)
  const look = () =>
    ask('dead-letters', { actor, limit: SHOWN }).then(
      (found) => setLetters(found.toReversed()),
      () => {}, // the warnings say what is wrong with the mesh
    )
  // Reloads with the list of actors, because the first dead letter creates the actor that keeps them.
  useEffect(() => {
    if (mesh.actors.some(({ type }) => type === 'mesh:dead-letters')) look()
  }, [mesh.actors, actor])
  if (letters.length === 0) return null
  const rows = letters.map(({ id, kind, type, name, method, args, from, cause, attempts, runs, at }) => {
    const call = `${type}/${name}.${method}(${args})`
    const sender = kind === 'send' && ` from ${from ? `${from.type}/${from.name}` : 'the app'}`
    const confirm = (how, text) => () =>
      setAsked({ text, act: () => ask(`dead-letters/${how}`, { ids: [id] }) })
    return html`<li key=${id}>
      <div class="row">
        <code>${call}</code>
        <span class="soft grow">
          ${kind}${sender}, ${plural(attempts, 'attempt')}${runs > 1 && `, ${runs} runs`}, ${time(at)}
        </span>
        <button onClick=${confirm('retry', kind === 'workflow' ? `Continue ${call} at its failed step?` : `Run ${call} again?`)}>Retry</button>
        <button onClick=${confirm('drop', `Delete ${call}? It will never run.`)}>Drop</button>
      </div>
      <div class="bad">${cause}</div>
    </li>`
  })
  return html`<section>
    <h2>Dead letters</h2>
    <ul class="lines">${rows}</ul>
    ${letters.length === SHOWN && html`<p class="soft">These are the newest. "mesh dead-letters" lists all.</p>`}
    <${Confirm} question=${asked} close=${() => setAsked(undefined)} done=${look} />
  </section>`
}
