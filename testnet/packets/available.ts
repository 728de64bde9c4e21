// Whether this machine can give each peer a network namespace of its own, and if not, why not.

import { spawnSync } from 'node:child_process'
import { HEALTHY } from '../links/condition.ts'
import { type Privilege, unshare, withSystemPath } from './namespace.ts'
import { FOUNDATION, type PacketPath, rules } from './rules.ts'

/** Runs a program to its end. Returns undefined, or a sentence that says why it failed. */
export type TryOut = (program: string, args: readonly string[]) => string | undefined

const PACKAGES = { unshare: 'util-linux', nsenter: 'util-linux', ip: 'iproute2', nft: 'nftables' } as const
const [ONE, OTHER] = ['10.77.0.2', '10.77.1.2'] as const
const WAY: PacketPath = {
  from: { peer: 0, address: ONE },
  to: { peer: 1, address: OTHER },
  condition: { ...HEALTHY, loss: 0.5 },
}
const TRIED = `${FOUNDATION}${rules([WAY])}`
/** Everything that routed.ts needs from the kernel. */
const TRIALS: readonly (readonly [string, string])[] = [
  ['ip link add here type veth peer name there', 'CONFIG_VETH'],
  [`echo '${TRIED}' | nft -f -`, 'CONFIG_NF_TABLES, CONFIG_NF_TABLES_IPV4, CONFIG_NFT_NUMGEN'],
]

export type PrivilegeLookup = { readonly privilege: Privilege } | { readonly missing: string }

export function findPackets(
  tryOut: TryOut = reallyTry,
  platform: string = process.platform,
): PrivilegeLookup {
  if (platform !== 'linux') return { missing: `network namespaces are Linux's, and this is ${platform}` }
  for (const [program, from] of Object.entries(PACKAGES)) {
    const wrong = tryOut(program, ['-V'])
    if (wrong !== undefined) return { missing: `${program} does not run (package ${from}): ${wrong}` }
  }
  const refused: string[] = []
  for (const privilege of ['root', 'user'] as const) {
    const [program, ...args] = unshare(privilege)
    const wrong = tryOut(program!, [...args, 'true'])
    if (wrong !== undefined) {
      refused.push(wrong)
      continue
    }
    for (const [script, needs] of TRIALS) {
      const unable = tryOut(program!, [...args, 'sh', '-c', script])
      if (unable !== undefined) return { missing: `the kernel needs ${needs}: ${unable}` }
    }
    return { privilege }
  }
  return { missing: `neither root nor a user may make a network namespace here: ${refused.join('; ')}` }
}

let found: PrivilegeLookup | undefined
/** Checked once per process. */
export const packetsHere = (): PrivilegeLookup => (found ??= findPackets())

/** Testnets with `links: 'packets'` are possible here. */
export const canLosePackets = (): boolean => 'privilege' in packetsHere()

function reallyTry(program: string, args: readonly string[]): string | undefined {
  const { error, status, stderr } = spawnSync(program, args, {
    env: withSystemPath(process.env),
    encoding: 'utf8',
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  if (error !== undefined) return error.message
  return status === 0 ? undefined : stderr.trim().replace(/\s*\n\s*/g, ' ') || `it ended with ${status}`
}
