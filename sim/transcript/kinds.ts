// The kinds of message that a transcript can name, and which of them it shows by default.

import type { MeshMessage } from '../../mesh/messages.ts'

/** A message of the protocol, or one of the two frames of a call. */
export type Kind = MeshMessage['kind'] | 'call' | 'answer'

const SHOWN: Readonly<Record<Kind, boolean>> = {
  // These decide who may write a log, and from which block on, which is the subject of the transcripts.
  seal: true,
  sealed: true,
  nack: true,
  busy: true,
  accept: true,
  accepted: true,
  logSealed: true,
  unknown: true,
  fill: true,
  held: true,
  pointer: true,
  fetchAncestors: true,
  ancestors: true,
  campaigning: true,
  offer: true,
  roll: true,
  suggest: true,
  vote: true,
  survey: true,
  surveyed: true,
  relay: true,
  relayed: true,
  notRelayed: true,
  call: true,
  answer: true,
  // Every write and every command causes some of these. The registry and the answers show their results.
  revision: false,
  append: false,
  ack: false,
  confirm: false,
  confirmed: false,
  fetch: false,
  fetched: false,
  records: false,
  peek: false,
  peeked: false,
  follow: false,
  cmd: false,
  done: false,
  // Opinions about which peers are alive.
  view: false,
  ping: false,
  pong: false,
  mirror: false,
  pingReq: false,
  pingAck: false,
}

export const KINDS = Object.keys(SHOWN) as readonly Kind[]
export const SHOWN_KINDS: readonly Kind[] = KINDS.filter((kind) => SHOWN[kind])
export const isKind = (word: string | undefined): word is Kind => word !== undefined && word in SHOWN
