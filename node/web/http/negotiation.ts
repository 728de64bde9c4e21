// Chooses the protocol of a client's WebSocket or stream [browser-protocols-stay].

import { RequestRefused } from './problems.ts'
import { noCommonProtocol, PROTOCOLS } from './protocol.ts'

/** The newest protocol in `offer`, a list with commas, that the gateway speaks. Throws RequestRefused, which names them all. */
export function chooseProtocol(offer: string): string {
  const offered = offer.split(',').map((name) => name.trim())
  const chosen = PROTOCOLS.find((name) => offered.includes(name))
  if (chosen !== undefined) return chosen
  throw new RequestRefused('UNKNOWN_PROTOCOL', noCommonProtocol(PROTOCOLS), {
    data: { protocols: PROTOCOLS },
  })
}
