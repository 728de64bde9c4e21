// The hooks in React itself, against a real gateway.

import { Window } from 'happy-dom'
import { createElement, StrictMode, useEffect, useState } from 'react'
import { flushSync } from 'react-dom'
import { hydrateRoot } from 'react-dom/client'
import { renderToString } from 'react-dom/server'
import { expect, test, vi } from 'vitest'
import { play } from '../client/test-support/arena.ts'
import { clientOf, serve } from '../client/test-support/served.ts'
import { useConnection, useWatch } from './index.ts'

interface Props {
  readonly client: ReturnType<typeof clientOf>
  readonly name: string
  readonly count: number
}

function Room({ client, name, count }: Props) {
  const room = client.actor('Room', name)
  const { value, error } = useWatch(room.watch.last(count))
  return error ? `${error.status}` : `${name}: ${value ?? 'nothing yet'}`
}

const app = (props: Props) => createElement(StrictMode, null, createElement(Room, props))

test('a server renders without a value, also with the address of a page', () => {
  expect(renderToString(app({ client: clientOf({ url: '/mesh' }), name: 'a', count: 1 }))).toBe(
    'a: nothing yet',
  )
})

test('inline and under StrictMode, a watch begins once and follows the props', async () => {
  const { url, asked } = await serve()
  const props = { client: clientOf({ url }), name: 'a', count: 1 }
  for (const text of ['one', 'two']) await props.client.actor('Room', 'a').say(text)
  const window = new Window()
  vi.stubGlobal('window', window)
  const element = window.document.createElement('div')
  const shows = (text: string) => expect.poll(() => element.textContent, { timeout: 30_000 }).toBe(text)
  element.innerHTML = renderToString(app(props))
  const onRecoverableError = vi.fn()
  const root = hydrateRoot(element as never, app(props), { onRecoverableError })
  const room = props.client.actor('Room', 'a')
  const said = await room.last(2)
  await shows(`a: ${said[1]}`)
  root.render(app(props))
  expect(asked().filter((kind) => kind === 'watch')).toHaveLength(1)
  root.render(app({ ...props, count: 2 }))
  await shows(`a: ${said}`)

  flushSync(() => root.render(app({ ...props, name: 'private' })))
  expect(element.textContent).toBe('private: nothing yet') // never the value of the room before
  await shows('403')
  root.render(app({ ...props, name: 'b' }))
  await shows('b: ')
  expect(room.watch.last(2).state.hasValue).toBe(false)

  root.unmount()
  expect(props.client.actor('Room', 'b').watch.last(1).state.hasValue).toBe(false)
  expect(onRecoverableError).not.toHaveBeenCalled()
})

test('under StrictMode, a component has one connection, which follows its actor and ends with it', async () => {
  const { clientOf, logOf } = await play()
  const client = clientOf('ada')
  function Player({ name }: { name: string }) {
    const [heard, setHeard] = useState('nothing')
    const { live, send } = useConnection(client.actor('Arena', name), (message) => {
      if (message.type === 'said') setHeard(message.text)
    })
    useEffect(() => void (live && send({ say: name })), [live, send, name])
    return heard
  }
  const player = (name: string) => createElement(StrictMode, null, createElement(Player, { name }))
  const window = new Window()
  vi.stubGlobal('window', window)
  const element = window.document.createElement('div')
  element.innerHTML = renderToString(player('a'))
  const root = hydrateRoot(element as never, player('a'))
  await expect.poll(() => element.textContent).toBe('a')
  root.render(player('b'))
  await expect.poll(() => element.textContent).toBe('b')
  root.unmount()
  for (const name of ['a', 'b']) await expect.poll(() => logOf(name)).toEqual(['+ada', name, '-ada 1000 '])
})
