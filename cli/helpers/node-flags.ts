// Gives Node.js the flags for a peer. A shebang line cannot: BusyBox has no `env -S`, and a flag there
// would override NODE_OPTIONS.

import { youngGenerationFlags } from '../../node/ports/young-generation.ts'

/** Starts this program again with those flags, in the same process, if its command runs a peer. Otherwise it returns. */
export function restartWithPeerFlags(): void {
  const { argv, env, execArgv, execPath } = process
  if (argv[2] !== 'node' && argv[2] !== 'dev') return
  const flags = youngGenerationFlags()
  // Whoever has given flags to Node.js decides on all of them. This also ends the restarts.
  if (flags.length === 0 || execArgv.length > 0) return
  if (process.platform === 'win32' || process.permission !== undefined) return // Both refuse `execve`.
  // `execve` keeps only the standard streams, and so would close the channel to pm2 or a secret in /dev/fd/3.
  if (process.channel !== undefined || /\/fd\/\d/.test([...argv, ...Object.values(env)].join())) return
  process.execve?.(execPath, [execPath, ...flags, ...argv.slice(1)], env)
}
