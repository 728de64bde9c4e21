// A simulated peer of 0.6. It runs the present code, but its codec hides all that is about mesh versions, as 0.6 drops the fields
// that it does not know. shadow.ts checks against the real 0.6 that nothing else differs.

import type { Codec } from '../../mesh/env.ts'
import type { RegistryBlock } from '../../mesh/registry/blocks.ts'
import { FIRST_VERSION } from '../../mesh/versions.ts'
import { registryCodec } from '../../node/net/transport/codec.ts'
import type { OlderRelease } from '../../testnet/in-process/mesh.ts'

function withoutVersions(value: unknown): unknown {
  if (Object.hasOwn(value as object, 'meshId')) {
    const { version: _, nextVersion: __, ...snapshot } = value as Record<string, unknown>
    return snapshot
  }
  const block = value as RegistryBlock
  if (block.kind !== 'commands') return value
  const commands = block.commands.map((issued) =>
    issued.command.kind === 'noop' ? { ...issued, command: { kind: 'noop' } } : issued,
  )
  return { ...block, commands }
}

const codec: Codec = {
  ...registryCodec,
  encode: (value) => registryCodec.encode(withoutVersions(value)),
  decode: (bytes) => withoutVersions(registryCodec.decode(bytes)),
}

export const RELEASE_0_6: OlderRelease = { newestVersion: FIRST_VERSION, codec }
