// Sends, alarms and workflows that have failed for good, of the mesh or of one actor, grouped by their causes.

import { useEffect, useState } from 'preact/hooks'
import { ask } from './ask.js'
import { Confirm } from './confirm.js'
import { actorLink, badge, html } from './html.js'
import { useAnswer } from './mesh.js'
import { plural, time } from './words.js'

const GROUPS = 5
const EXAMPLES = 5

/** `[groups, refresh]`. Asks for nothing while the mesh has no letters. */
export function useLetters({ status, groups }, actor) {
  const [{ value = [] }, look] = useAnswer(() => ask('dead-letters/groups', { actor }))
  useEffect(() => void (status.deadLetters > 0 && !document.hidden && look()), [groups, status.deadLetters])
  return [status.deadLetters > 0 ? value : [], look]
}

/** Shows nothing while there are none. */
export function DeadLetters({ letters: [groups, look] }) {
  const [asked, setAsked] = useState(undefined)
  const [isWhole, setWhole] = useState(false)
  if (groups.length === 0) return null
  const all = groups.flatMap(({ ids }) => ids)
  return html`<section>
    <div class="row">
      <h2 class="grow">Dead letters</h2>
      ${groups.length > 1 && html`<span class="soft">${plural(groups.length, 'cause')}</span> <${Buttons} ids=${all} what=${plural(all.length, 'dead letter')} which=" everything" setAsked=${setAsked} />`}
    </div>
    <ul class="lines">
      ${(isWhole ? groups : groups.slice(0, GROUPS)).map((group) => html`<${Group} key=${`${group.type}.${group.method} ${group.cause}`} ...${group} setAsked=${setAsked} />`)}
    </ul>
    ${!isWhole && groups.length > GROUPS && html`<div><button onClick=${() => setWhole(true)}>Show ${plural(groups.length - GROUPS, 'more cause')}</button></div>`}
    <${Confirm} question=${asked} close=${() => setAsked(undefined)} done=${look} />
  </section>`
}

/** They act on the letters that were shown, and on none that arrives while the question is open. */
function Buttons({ ids, what, which = '', code, repeats, goesOnFrom, setAsked }) {
  const force = code === 'OVERTAKEN' || repeats !== undefined
  const retry = (anew) => async () => {
    const { retried, refused } = await ask('dead-letters/retry', { ids, force, anew })
    if (refused.length === 0) return
    throw new Error(
      `${plural(retried.length, 'dead letter')} retried, and ${refused.length} left. For ${refused[0].id}, ${refused[0].why}.`,
    )
  }
  const anewQuestion = `Retry ${what} anew? The stored answers are forgotten, so the work of each once runs again, up to ${goesOnFrom}. ${force ? noteOf(code, repeats) : ''}`
  const drop = () => ask('dead-letters/drop', { ids })
  return html`<button onClick=${() => setAsked({ text: `Retry ${what}? ${noteOf(code, repeats, goesOnFrom)}`, act: retry(false) })}>Retry${which}${repeats && ' anyway'}</button>
    ${goesOnFrom && html`<button onClick=${() => setAsked({ text: anewQuestion, act: retry(true) })}>Retry${which} anew</button>`}
    <button onClick=${() => setAsked({ text: `Delete ${what}? That work will never run.`, act: drop })}>Drop${which}</button>`
}

function noteOf(code, repeats, goesOnFrom) {
  if (repeats)
    return `These writes happen a second time, unless you have undone them: ${repeats.join(', ')}. A send also runs if later ones have overtaken it.`
  if (code === 'OVERTAKEN') return 'Later sends have taken effect, so an old value may replace a new one.'
  if (goesOnFrom) return `The work goes on from ${goesOnFrom}, and gets the same answers up to there.`
  return 'A workflow continues at its failed step.'
}

function Group({ type, method, cause, code, repeats, goesOnFrom, ids, firstAt, lastAt, setAsked }) {
  const [isOpen, setOpen] = useState(false)
  const actions = { setAsked, code, repeats, goesOnFrom }
  const span = [...new Set([time(firstAt), time(lastAt)])].join(' to ')
  return html`<li class="cause">
    ${badge('bad', ids.length.toLocaleString('en'))}
    <div>
      <strong>${type}.${method}</strong> <span class="soft">${span}</span>
      <details onToggle=${(event) => setOpen(event.target.open)}>
        <summary>${cause}</summary>
        ${isOpen && html`<${Examples} ids=${ids.slice(-EXAMPLES)} actions=${actions} />`}
        ${ids.length > EXAMPLES && html`<p class="soft">These are the newest. "mesh dead-letters --like" with the ID ${ids[0]} lists all.</p>`}
      </details>
    </div>
    <div class="row">
      <${Buttons} ids=${ids} what=${`${plural(ids.length, 'dead letter')} of ${type}.${method}`} which=${ids.length > 1 ? ' all' : ''} ...${actions} />
    </div>
  </li>`
}

function Examples({ ids, actions }) {
  const [{ letters = [], error }, setAnswer] = useState({})
  useEffect(() => {
    ask('dead-letters', { ids }).then(
      (letters) => setAnswer({ letters }),
      (error) => setAnswer({ error }),
    )
  }, [ids.join()])
  if (error) return html`<p class="bad" role="alert">${error.message}</p>`
  return html`<ul class="lines">
    ${letters
      .toReversed()
      .map(({ id, kind, type, name, method, args, from, cause, repeats, attempts, runs, at }) => {
        const sender = kind === 'send' && ` from ${from ? `${from.type}/${from.name}` : 'the app'}`
        return html`<li key=${id} class="example">
        <div>
          <code>${actorLink({ type, name })}.${method}(${args})</code>
          <p class="soft">${kind}${sender}, ${plural(attempts, 'attempt')}${runs > 1 && `, ${runs} runs`}, ${time(at)}: ${cause}</p>
        </div>
        <${Buttons} ids=${[id]} what=${`${type}/${name}.${method}(${args})`} ...${actions} repeats=${repeats} />
      </li>`
      })}
  </ul>`
}
