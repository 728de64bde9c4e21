// The one way to reach a member of libp2p that is not part of its interface. An override in the app's package.json can install
// a version without that member, and then a limit for strangers would be off without a sign.
//
// - [private-members-checked] If a member is gone or has another type, `privateMembers` throws, with the versions to install.
// - [changed-libp2p-fails-start] Most members belong to a connection, so each start of libp2p makes one first (rehearsal.ts).
//   A peer that is alone puts that start off only if it has the pinned versions.

import { readFileSync, realpathSync } from 'node:fs'
import module from 'node:module'
import { PACKAGE_ROOT } from '../../entries.ts'
import { TransportError } from './errors.ts'

/** The base classes of streams, connections and muxers. A package manager may give each other package a copy of its own. */
const UTILS = '@libp2p/utils'

/** Those whose private members are used. package.json pins them, and `UTILS`. */
const PACKAGES = [
  'libp2p',
  '@libp2p/gossipsub',
  '@libp2p/mdns',
  '@libp2p/noise',
  '@libp2p/tcp',
  '@libp2p/websockets',
  '@libp2p/yamux',
] as const

type Libp2pPackage = (typeof PACKAGES)[number] | typeof UTILS

/** A result of `typeof`, or a class. */
type MemberType = 'function' | 'number' | 'object' | 'string' | (abstract new (...args: never) => object)

/** Each hears of a missing member, because libp2p swallows or replaces the errors that are thrown while it connects. */
export const missingMemberListeners = new Set<(error: TransportError) => void>()

/** Returns `object`, typed with those members. Throws CHANGED_LIBP2P [private-members-checked]. */
export function privateMembers<Members>(
  object: object,
  from: Libp2pPackage,
  types: { readonly [Name in keyof Members]: MemberType },
): Members {
  for (const [name, type] of Object.entries<MemberType>(types)) {
    const member: unknown = Reflect.get(object, name)
    if (typeof type === 'string' ? typeof member === type && member !== null : member instanceof type)
      continue
    const error = changed(from, name)
    for (const listener of missingMemberListeners) listener(error)
    throw error
  }
  return object as Members
}

const manifestAt = (path: string | URL): { version: string; dependencies: Record<string, string> } =>
  JSON.parse(readFileSync(path, 'utf8'))

function changed(from: Libp2pPackage, member: string): TransportError {
  const { dependencies } = manifestAt(new URL('package.json', PACKAGE_ROOT))
  const pins = [...new Set([from, UTILS])].map((name) => `"${name}": "${dependencies[name]}"`).join(', ')
  return new TransportError(
    'CHANGED_LIBP2P',
    `the installed ${from} has lost or changed its member "${member}", on which actor-mesh relies. Set "overrides": { ${pins} } in your package.json ("resolutions" for Yarn and pnpm), use the same versions if your own dependencies name these packages, remove any patch of them, and install again`,
  )
}

/** Whether the package in the folder `root` gets the versions that it has pinned. It loads none of them. */
export function hasPinnedLibp2p(root = PACKAGE_ROOT): boolean {
  const own = new URL('package.json', root)
  try {
    const { dependencies } = manifestAt(own)
    return PACKAGES.every((name) => {
      const path = realpathSync(module.findPackageJSON(name, own)!) // pnpm puts its dependencies beside the real folder.
      const manifest = manifestAt(path)
      const utils = UTILS in manifest.dependencies && manifestAt(module.findPackageJSON(UTILS, path)!)
      return manifest.version === dependencies[name] && (!utils || utils.version === dependencies[UTILS])
    })
  } catch {
    return false // As with a package manager that has no node_modules. The rehearsal then tells.
  }
}
