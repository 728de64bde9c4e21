// Which records of different actors belong to one transaction, so that a restore can tell when it would undo only a part.
// The link ends a record's label, which is in the header of its block. The primary names all writers, and the others the primary.
//
//     Account/ada    give␀["Account/ada","Account/bob"]
//     Account/bob    #transaction put␀"Account/ada"

import { list, text, tryRead } from '../../../checkpoint/shapes.ts'
import type { ActorKey } from '../../../mesh/ids.ts'

export type TransactionLink = ActorKey | readonly ActorKey[]

export const withLink = (label: string, link: TransactionLink | undefined): string =>
  link === undefined ? label : `${label}\0${JSON.stringify(link)}`

function linkIn(json: unknown): TransactionLink {
  const link: unknown = JSON.parse(json as string)
  return Array.isArray(link) ? list(text<ActorKey>())(link) : text<ActorKey>()(link)
}

export function splitLabel(linked: string): { readonly label: string; readonly link?: TransactionLink } {
  const at = linked.lastIndexOf('\0')
  const link = at < 0 ? undefined : tryRead(linkIn, linked.slice(at + 1))
  return link === undefined ? { label: linked } : { label: linked.slice(0, at), link }
}
