// The page's requests to the node, through serve-dash.ts.

const LOST =
  'The page has lost its connection. If "mesh dash" or your app has stopped, start it again, and open the new address that it gives you.'

let ofView = new AbortController()

/** A browser has six connections to a server. In an outage, the requests of views that were left would take them all. */
export function endRequestsOfView() {
  ofView.abort()
  ofView = new AbortController()
}

/**
 * Resolves with the answer of the node. Rejects with its error, whose `code` and `message` say what to do. An error without
 * a `code` is about the way to the node. With null as `signal`, the request outlasts the view.
 */
export async function ask(path, body, signal = ofView.signal) {
  const lost = () => Promise.reject(new Error(LOST))
  const response = await fetch(`v1/${path}`, {
    method: body === undefined ? 'GET' : 'POST',
    ...(body !== undefined && { body: JSON.stringify(body) }),
    signal,
  }).catch(lost)
  // The server's own refusals are sentences, because people also get them in place of the page.
  if (response.headers.get('content-type') !== 'application/json')
    throw new Error(await response.text().catch(lost))
  const answer = await response.json().catch(lost)
  if (response.ok) return answer
  throw Object.assign(new Error(answer.error.message), answer.error)
}
