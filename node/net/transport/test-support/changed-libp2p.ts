// Starts a peer that is alone, with a changed source of libp2p, and prints the error of that start as JSON.
//
//     changed-libp2p.ts <a ChangedStart, as JSON>

import dgram from 'node:dgram'
import fs from 'node:fs'
import { registerHooks, syncBuiltinESMExports } from 'node:module'

export interface ChangedStart {
  readonly dataDir: string
  /** In the modules whose URL contains `file`, `to` replaces each match of the pattern `from`. */
  readonly edit?: { readonly file: string; readonly from: string; readonly to: string }
  /** An optional package that the peer uses. */
  readonly uses?: string
}

const { dataDir, edit, uses }: ChangedStart = JSON.parse(process.argv[2]!)

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context)
    if (edit === undefined || !url.includes(edit.file)) return loaded
    return { ...loaded, source: String(loaded.source).replace(new RegExp(edit.from, 'gm'), edit.to) }
  },
})

// A changed source comes with another version, and only that makes a lone peer start libp2p at once.
const { readFileSync } = fs
fs.readFileSync = ((path: string, options: never) =>
  /libp2p.utils.package\.json$/.test(String(path))
    ? '{"version": "99.0.0"}'
    : readFileSync(path, options)) as typeof readFileSync
dgram.createSocket = () => {
  throw new Error('mDNS has started, and would reach beyond this machine')
}
syncBuiltinESMExports()

const { createNode } = await import('../../../index.ts')
const transports = uses === '@libp2p/websockets' ? [(await import('@libp2p/websockets')).webSockets()] : []
const outcome = await createNode({
  dataDir,
  listen: ['127.0.0.1:0'],
  transports,
  mdns: uses === '@libp2p/mdns',
}).then(
  (node) => node.leave().then(() => ({})),
  ({ code, message }) => ({ code, message }),
)
process.stdout.write(JSON.stringify(outcome))
