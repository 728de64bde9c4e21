// Logs a node's events as lines. Actors are recovered in bursts, so their events are gathered for a moment.

import type { Logger } from 'pino'
import type { ActorRecovered, MeshNode } from '../../node/api/node.ts'
import { EVENT_TEXT, recoveredLines } from './node-text.ts'

/** Longer than the spread of one report's events, shorter than a reader's patience. */
const GATHER_MS = 250

type Emitter = Pick<MeshNode, 'on' | 'peerId'>

/** Returns the function that ends it. */
export function logEvents(node: Emitter, log: Logger): () => void {
  let gathered: ActorRecovered[] = []
  let timer: NodeJS.Timeout | undefined
  const logGathered = (): void => {
    timer = undefined
    for (const line of recoveredLines(gathered)) log.info(line)
    gathered = []
  }

  const line = <E extends keyof typeof EVENT_TEXT>(event: E): (() => void) =>
    node.on(event, (detail) => {
      const level = event === 'warning' || event === 'fenced' ? 'warn' : 'info'
      const fields: object = { event, ...detail }
      log[level](fields, EVENT_TEXT[event](detail, node.peerId))
    })
  const ends = [
    line('peer:joined'),
    line('peer:lost'),
    line('head:changed'),
    line('audit'),
    line('fenced'),
    line('warning'),
    node.on('actor:recovered', (actor) => {
      gathered.push(actor)
      timer ??= setTimeout(logGathered, GATHER_MS)
    }),
  ]
  return () => {
    for (const end of ends) end()
    if (timer !== undefined) clearTimeout(timer)
    logGathered()
  }
}
