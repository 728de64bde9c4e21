// The page sends the arguments of a call, and the prefix of an index, as they were typed. They are read here, because the
// browser's `JSON.parse` would round an ID [json-arrives-as-written].

import { isNotJson, readJson, readWord, UnfitJson } from '../../api/read-json.ts'
import { ControlError, errorToWire } from '../control/wire.ts'

/** `5, "blue"` */
function argumentsIn(text: string): unknown {
  try {
    return readJson(`[${text}]`)
  } catch (error) {
    if (!isNotJson(error)) throw error
    const advice = 'Write for example: 5, "blue"'
    throw new UnfitJson({ ...error.fault, problem: 'The arguments are not JSON', advice })
  }
}

/** `ada, 7, "7"`: each part is JSON, or else a text. */
const partsIn = (text: string): unknown =>
  (text.match(/(?:"(?:\\.|[^"\\])*"|[^,])+/g) ?? [])
    .map((word) => word.trim())
    .filter(Boolean)
    .map(readWord)

const TYPED: ReadonlyMap<string, readonly [field: string, read: (text: string) => unknown]> = new Map([
  ['POST /v1/call', ['args', argumentsIn]],
  ['POST /v1/index/page', ['prefix', partsIn]],
])

/** The body as the node takes it. Throws ControlError. */
export function withTypedValues(route: string, body: unknown): unknown {
  const typed = TYPED.get(route)
  if (typed === undefined) return body
  const [field, read] = typed
  const text: unknown = Object(body)[field]
  try {
    return typeof text === 'string' ? { ...Object(body), [field]: read(text) } : body
  } catch (error) {
    throw new ControlError(errorToWire(error))
  }
}
