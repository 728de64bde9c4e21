// Parses and checks the values of the command line. Each parser throws a UsageError that shows the expected form.

import { ROLES, type Role } from '../../mesh/registry/roles.ts'
import { isAmount, MAX_AMOUNT } from '../../mesh/resources.ts'
import { MeshError } from '../../node/api/errors.ts'
import { readWord, UnfitJson } from '../../node/api/read-json.ts'
import { hostPortOf } from '../../node/net/host-port.ts'
import { UsageError } from './errors.ts'

/** `zone=a,disk=ssd` → labels. */
export function parseLabels(text: string): Readonly<Record<string, string>> {
  const labels = new Map<string, string>()
  for (const part of text.split(',').filter((each) => each.trim() !== '')) {
    const at = part.indexOf('=')
    const key = part.slice(0, at).trim()
    if (at < 1 || key === '')
      throw new UsageError(`--labels: "${part}" is not name=value; write for example zone=a,disk=ssd`)
    if (labels.has(key)) throw new UsageError(`--labels: "${key}" is given twice`)
    labels.set(key, part.slice(at + 1).trim())
  }
  return Object.fromEntries(labels)
}

/** `gpu=2,slots=10` → amounts. */
export function parseResources(text: string): Readonly<Record<string, number>> {
  const resources = new Map<string, number>()
  for (const part of text.split(',').filter((each) => each.trim() !== '')) {
    const match = /^\s*([^\s=]+)\s*=\s*(\d+(?:\.\d+)?)\s*$/.exec(part)
    const amount = Number(match?.[2])
    if (!match || !isAmount(amount))
      throw new UsageError(
        `--resources: "${part}" is not name=amount; write for example gpu=2,slots=10, amounts up to ${MAX_AMOUNT} in steps of 0.001`,
      )
    const name = match[1]!
    if (resources.has(name)) throw new UsageError(`--resources: "${name}" is given twice`)
    resources.set(name, amount)
  }
  return Object.fromEntries(resources)
}

/** Accepts a multiaddress, a WebSocket's URL, or `host:port` (`[::1]:4001`). The port of a peer to join cannot be 0. */
export function parseAddress(text: string, flag: '--listen' | '--join'): string {
  if (/^wss?:\/\//.test(text)) return text // createNode checks the rest.
  if (text.startsWith('/')) {
    if (/^\/(ip4|ip6|dns|dns4|dns6|dnsaddr)\/[^/]+\/tcp\/\d+(\/|$)/.test(text)) return text
    throw new UsageError(
      `${flag}: "${text}" is not a TCP multiaddress; write /ip4/192.0.2.7/tcp/4001 or 192.0.2.7:4001`,
    )
  }
  const port = hostPortOf(text)?.port
  if (port === undefined)
    throw new UsageError(`${flag}: "${text}" is not host:port; write for example 192.0.2.7:4001`)
  if (port === 0 && flag === '--join')
    throw new UsageError(`--join: "${text}" needs the port the peer listens on`)
  return text
}

/** The number of a record. */
export function parseRecord(text: string, what = 'a record'): number {
  const record = Number(text)
  if (/^\d+$/.test(text) && Number.isSafeInteger(record) && record > 0) return record
  throw new UsageError(`"${text}" is not ${what}; write a number from 1, as mesh actors history shows them`)
}

/** `<type>/<name>`; the name may contain further slashes. */
export function parseActor(text: string): { readonly type: string; readonly name: string } {
  const at = text.indexOf('/')
  if (at < 1 || at === text.length - 1)
    throw new UsageError(`"${text}" is not an actor; write <type>/<name>, for example Counter/visits`)
  return { type: text.slice(0, at), name: text.slice(at + 1) }
}

/** Parses JSON. A word that does not look like JSON is a string, so that names need no quotes. */
export function parseArgument(text: string): unknown {
  try {
    return readWord(text)
  } catch (error) {
    if (!(error instanceof UnfitJson)) throw error
    if (error.code === 'TOO_LARGE') throw new MeshError('TOO_LARGE', error.message, { executed: 'no' })
    const { kind, path, advice } = error.fault
    if (text.trim() === '')
      throw new UsageError(`an empty argument is not valid JSON; for that string, write '"${text}"'`)
    if (kind === 'syntax')
      throw new UsageError(
        `argument ${JSON.stringify(text)} is not valid JSON; quote it for the shell, for example '{"n": 1}'`,
      )
    // The shell would take the quotes off a string that is the whole argument.
    throw new UsageError(
      path.length > 0 ? error.message : error.message.replace(advice, advice.replace(/".*"/, "'$&'")),
    )
  }
}

export function parseCount(text: string, flag: string, min: number, max: number): number {
  const n = /^\d+$/.test(text) ? Number(text) : Number.NaN
  if (!(n >= min && n <= max))
    throw new UsageError(`${flag}: "${text}" is not a whole number from ${min} to ${max}`)
  return n
}

/** More than any machine has cores. It catches a slip, such as a port in this place. */
export const MAX_PROCESSES = 256

/** Parses `a,b,c`. Each must be one of the given names. */
export function parseNames<Name extends string>(
  text: string,
  flag: string,
  known: readonly Name[],
): readonly Name[] {
  const wanted = text.split(',').map((each) => each.trim())
  return wanted.map((each) => {
    const found = known.find((name) => name === each)
    if (found === undefined) throw new UsageError(`${flag}: "${each}" is not one of ${known.join(', ')}`)
    return found
  })
}

/** `3` or `peer-3` → the peer's number in a testnet. */
export function parsePeer(text: string): number {
  const match = /^(?:peer-)?(\d{1,4})$/.exec(text)
  if (!match) throw new UsageError(`"${text}" is not a peer of a testnet; write its number, for example 3`)
  return Number(match[1])
}

/** Each peer of a testnet is a process of some 150 MiB, with a link to each other one. */
export const MAX_TESTNET_PEERS = 100
export function parseRole(text: string): Role {
  const role = ROLES.find((each) => each === text)
  if (role === undefined) throw new UsageError(`"${text}" is not a role. Give one of ${ROLES.join(', ')}`)
  return role
}
