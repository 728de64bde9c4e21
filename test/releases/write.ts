// Records what this version writes, in written/<version>/ or in the given folder.

import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import type { MeshMessage } from '../../mesh/messages.ts'
import { createNode } from '../../node/index.ts'
import { encodeMessage } from '../../node/net/transport/codec.ts'
import { encodeIdentity } from '../../node/net/transport/identity.ts'
import { samples } from '../../node/net/transport/test-support/samples.ts'
import { manifestOf, ROOT } from '../package/install.ts'
import { fill, MESHES } from './stored-app.ts'

const target = process.argv[2] ?? join(import.meta.dirname, 'written', manifestOf(ROOT).version)
mkdirSync(target, { recursive: true })

const lines = samples.map(
  (sample) => `${sample.kind} ${Buffer.from(encodeMessage(sample as MeshMessage)!).toString('base64')}\n`,
)
writeFileSync(join(target, 'messages.txt'), lines.join(''))

const identity = encodeIdentity(await generateKeyPairFromSeed('Ed25519', new Uint8Array(32)))
for (const [name, options] of Object.entries(MESHES)) {
  const dataDir = mkdtempSync(join(tmpdir(), 'written-'))
  const archive = mkdtempSync(join(tmpdir(), 'written-'))
  writeFileSync(join(dataDir, 'identity.key'), identity, { mode: 0o600 })
  const node = await createNode({ ...options, dataDir, archive, secret: '0'.repeat(64) })
  await fill(node)
  await node.backup(join(target, `${name}.backup`))
  await node.close()
  moveInto(`${name}.tgz`, dataDir)
  moveInto(`${name}.archive.tgz`, archive)
}

function moveInto(tarball: string, directory: string): void {
  // RocksDB's reports and the last port are about this machine.
  const excluded = ['--exclude=LOG*', '--exclude=listen.json']
  execFileSync('tar', [...excluded, '-czf', join(target, tarball), '-C', directory, '.'])
  rmSync(directory, { recursive: true })
}
