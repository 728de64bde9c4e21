import { createClient } from 'actor-mesh/client'
import type { Note } from './board.ts'
import type { gateway } from './mesh.ts' // only a type: no code of the server gets into the page

const board = createClient<typeof gateway>({ url: '/mesh' }).actor('Board', 'ideas')

const input = document.querySelector('input')!
const addButton = document.querySelector('button')!
const status = document.querySelector('output')!
const problem = document.querySelector('[role=alert]')!
const list = document.querySelector('ul')!

type Change = { add: string } | { like: number }

// While the server is down, a call waits. But the page may be reloaded meanwhile, as Vite does when the server is back.
// So the tab stores the draft, and each change until its answer has come.
const waiting = new Map<string, Change>(JSON.parse(sessionStorage.getItem('waiting') ?? '[]'))
input.value = sessionStorage.getItem('draft') ?? ''
input.oninput = storeAndShow
for (const [key, change] of waiting) void send(change, key)

document.querySelector('form')!.onsubmit = (event) => {
  event.preventDefault()
  void send({ add: input.value })
}

/** With the same key, a change takes effect once, however often it is sent. */
async function send(change: Change, key = crypto.getRandomValues(new Uint32Array(4)).join('-')) {
  waiting.set(key, change)
  problem.textContent = ''
  storeAndShow()
  const once = board.with({ idempotencyKey: key })
  try {
    await ('add' in change ? once.add(change.add) : once.like(change.like))
    if ('add' in change) input.value = ''
  } catch (error) {
    problem.textContent = (error as Error).message
  }
  waiting.delete(key)
  storeAndShow()
}

function storeAndShow() {
  sessionStorage.setItem('waiting', JSON.stringify([...waiting]))
  sessionStorage.setItem('draft', input.value)
  const isAdding = [...waiting.values()].some((change) => 'add' in change)
  input.readOnly = isAdding
  addButton.disabled = isAdding
  addButton.textContent = isAdding ? 'Waiting…' : 'Add'
  status.dataset['waiting'] = waiting.size === 0 ? '' : ` · ${waiting.size} not saved yet`
}

// Cards are changed in place: a button that is replaced during a click loses the click.
const cards = new Map<number, HTMLElement>()

// A watch delivers a new result whenever it changes, and connects again by itself.
board.watch.view().subscribe(({ value, live, error }) => {
  status.value = error?.message ?? (live ? 'Live' : 'Connecting…')
  status.classList.toggle('live', live)
  if (!value) return
  document.querySelector('h1')!.textContent = value.title
  for (const note of value.notes) show(note)
  for (const [id, card] of cards) {
    if (value.notes.some((note) => note.id === id)) continue
    card.remove()
    cards.delete(id)
  }
})

function show({ id, text, likes }: Note) {
  const card = cards.get(id) ?? addCard(id)
  card.querySelector('span')!.textContent = text
  card.querySelector('button')!.textContent = `♥ ${likes}`
}

function addCard(id: number) {
  const button = document.createElement('button')
  button.onclick = () => send({ like: id })
  // A new note may push the button away from under the pointer.
  button.onpointerdown = ({ pointerId }) => button.setPointerCapture(pointerId)
  const card = document.createElement('li')
  card.style.setProperty('--hue', String(id * 85))
  card.append(document.createElement('span'), button)
  list.prepend(card)
  cards.set(id, card)
  return card
}
