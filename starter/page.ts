import { createClient } from 'actor-mesh/client'
import type { Note } from './board.ts'
import type { gateway } from './mesh.ts' // only a type: no code of the server gets into the page

const board = createClient<typeof gateway>({ url: '/mesh' }).actor('Board', 'ideas')

const input = document.querySelector('input')!
const status = document.querySelector('output')!
const list = document.querySelector('ul')!
const showError = (error: Error) => alert(error.message)

document.querySelector('form')!.onsubmit = (event) => {
  event.preventDefault()
  board.add(input.value).catch(showError)
  input.value = ''
}

// A watch delivers a new result whenever it changes, and connects again by itself.
board.watch.view().subscribe(({ value, live, error }) => {
  status.value = error?.message ?? (live ? 'Live' : 'Connecting…')
  status.classList.toggle('live', live)
  if (!value) return
  document.querySelector('h1')!.textContent = value.title
  const focused = list.querySelector(':focus')
  list.replaceChildren(...value.notes.toReversed().map(cardOf))
  if (focused) document.getElementById(focused.id)?.focus()
})

function cardOf({ id, text, likes }: Note) {
  const button = document.createElement('button')
  button.id = `like-${id}`
  button.textContent = `♥ ${likes}`
  button.onclick = () => board.like(id).catch(showError)
  const card = document.createElement('li')
  card.style.setProperty('--hue', String(id * 85))
  card.append(text, button)
  return card
}
