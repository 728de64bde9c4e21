// The text of `mesh --help`: 24 lines of 80 columns.

import { type CommandSpec, nameOf } from './command.ts'

const VERBS = `Usage: mesh <command> [options]                 "mesh help <command>" says more.
Run an app
  init, dev        Create a new app; run it, and reload it on every save.
  node, leave      Run a peer; hand its actors over and stop it.
  testnet, chaos   Run several peers on this machine; attack them with faults.
  check, wait      Try a release on the stored states; wait until all is ready.
  submit, pool     Start a job on a pool of workers; follow and steer such jobs.
Inspect it
  status, dash     Show the mesh and its warnings, as text or as a web page.
  call, explain    Call an actor; say where it lives, and what it waits for.
  doctor, reports  Check this machine; show how lost peers' actors recovered.
Protect its data
  export, import   Write states as JSON lines; create actors from them.
  backup, restore  Back the mesh up to a file; restore a mesh from a backup.
  resume, rescue   Unpause a restored mesh; recover from losing most disks.
Subjects and their commands, as in "mesh members" and "mesh members invite"
`

const SUBJECTS = ['actors', 'members', 'workflows', 'jobs', 'dead-letters', 'kv', 'archive', 'upgrade']

export function overview(specs: readonly CommandSpec[]): string {
  const subjects = specs.filter((spec) => SUBJECTS.includes(nameOf(spec)))
  const lineOf = (subject: CommandSpec): string =>
    `  ${nameOf(subject).padEnd(12)}  ${subject.subcommands?.map(nameOf).join(' ')}\n`
  return VERBS + subjects.map(lineOf).join('')
}
