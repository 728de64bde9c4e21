// Gives Node.js the flags for a peer. A shebang line cannot: BusyBox has no `env -S`, and a flag there
// would override NODE_OPTIONS.

import { youngGenerationFlags } from '../../node/ports/heap-flags.ts'

/** With these flags, a restart would drop a debugger, or run the user's code a second time. */
const HAS_ACTED = /^(-r|--(inspect[\w-]*|import|require|(experimental[-_])?loader))(=|$)/

/** Starts this program again with those flags, in the same process, if its command runs a peer. Otherwise it returns. */
export function restartWithPeerFlags(): void {
  const { argv, env, execArgv, execPath } = process
  if (argv[2] !== 'node' && argv[2] !== 'dev') return
  const flags = youngGenerationFlags(execArgv)
  if (flags.length === 0) return // This also ends the restarts.
  if (execArgv.some((flag) => HAS_ACTED.test(flag))) return
  if (process.platform === 'win32' || process.permission !== undefined) return // Both refuse `execve`.
  // `execve` keeps only the standard streams, and so would close the channel to pm2 or a secret in /dev/fd/3.
  if (process.channel !== undefined || /\/fd\/\d/.test([...argv, ...Object.values(env)].join())) return
  process.execve?.(execPath, [execPath, ...flags, ...execArgv, ...argv.slice(1)], env)
}
