// A text area on a Y.Text, with the carets of the others. The page knows only y-websocket, and nothing of the mesh.

import { simpleDiffStringWithCursor } from 'lib0/diff'
import { WebsocketProvider } from 'y-websocket'
import * as Y from 'yjs'

const area = document.querySelector('textarea')!
const name = document.querySelector('input')!
const status = document.querySelector('output')!
name.value = `Guest ${Math.floor(Math.random() * 900 + 100)}`

const doc = new Y.Doc()
const text = doc.getText()
const url = `${location.origin.replace('http', 'ws')}/mesh/Document`
const provider = new WebsocketProvider(url, location.hash.slice(1) || 'notes', doc, {
  params: { name: name.value },
  shouldReconnect: ({ code }) => code !== 1009 && code !== 4413,
})
provider.on('sync', (isSynced) => {
  status.value = status.className = isSynced ? 'live' : 'connecting'
})
provider.on('closed', () => {
  status.value = 'The text is too large, and is not saved. Reload the page.'
})

// A relative position stays with its letter while others type before it.
const anchorAt = (index: number) => Y.createRelativePositionFromTypeIndex(text, index, -1)
const indexOf = (anchor: Y.RelativePosition) =>
  Y.createAbsolutePositionFromRelativePosition(anchor, doc)?.index ?? 0

let selection = [anchorAt(0), anchorAt(0)] as const
doc.on('beforeAllTransactions', () => {
  selection = [anchorAt(area.selectionStart), anchorAt(area.selectionEnd)]
})
text.observe(({ transaction }) => {
  if (!transaction.local) {
    area.value = text.toString()
    area.setSelectionRange(indexOf(selection[0]), indexOf(selection[1]), area.selectionDirection)
  }
  draw()
})
area.addEventListener('input', () => {
  const { index, remove, insert } = simpleDiffStringWithCursor(text.toString(), area.value, area.selectionEnd)
  doc.transact(() => {
    text.delete(index, remove)
    text.insert(index, insert)
  })
})

function announce() {
  const caret = anchorAt(area.selectionEnd)
  const last = provider.awareness.getLocalState()
  if (last?.name !== name.value || !Y.compareRelativePositions(last.caret, caret))
    provider.awareness.setLocalState({ name: name.value, caret })
}
announce()
name.addEventListener('input', announce)
document.addEventListener('selectionchange', announce)
provider.awareness.on('change', draw)

/** The carets are in an invisible copy of the text, which lies behind the text area and gives it its height. */
function draw() {
  const others = [...provider.awareness.getStates()]
    .filter(([id, { caret }]) => id !== doc.clientID && caret)
    .map(([id, { name, caret }]) => ({ id, name: String(name), index: indexOf(caret) }))
  const label = (tag: string, { id, name }: (typeof others)[number]) => {
    const element = document.createElement(tag)
    element.title = name
    element.style.setProperty('--color', `oklch(0.55 0.16 ${id % 360})`)
    return element
  }
  document.querySelector('ul')!.replaceChildren(...others.map((other) => label('li', other)))

  others.sort((a, b) => a.index - b.index)
  const pieces = others.flatMap((other, n) => [
    area.value.slice(others[n - 1]?.index, other.index),
    label('span', other),
  ])
  document.querySelector('#carets')!.replaceChildren(...pieces, `${area.value.slice(others.at(-1)?.index)}\n`)
}
