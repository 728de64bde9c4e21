// The text of `mesh --help`: 24 lines of 80 columns.

import { type CommandSpec, nameOf } from './command.ts'

const VERBS = `Usage: mesh <command> [options]                 "mesh help <command>" says more.

Run an app
  init, dev        Make a new app; run it, and load each file that you save.
  node, leave      Run a peer; have it hand its actors over, and end.
  testnet, chaos   Run several peers on this machine; attack them with faults.
  check, wait      Try a release on the stored states; wait until all is ready.
Look at it
  status, dash     Show the mesh and its warnings, as text or as a web page.
  call, explain    Call an actor; say where it lives, and what it waits for.
  doctor, reports  Check this machine; say what became of a lost peer's actors.
Keep its data
  export, import   Write states as JSON lines; make actors from such lines.
  backup, restore  Write the whole mesh to a file; make a mesh from a backup.
  resume, rescue   End the pause of a restored mesh; go on without lost disks.
Subjects and their commands, as in "mesh members" and "mesh members invite"
`

const SUBJECTS = ['actors', 'members', 'workflows', 'jobs', 'dead-letters', 'kv', 'archive']

export function overview(specs: readonly CommandSpec[]): string {
  const subjects = specs.filter((spec) => SUBJECTS.includes(nameOf(spec)))
  const lineOf = (subject: CommandSpec): string =>
    `  ${nameOf(subject).padEnd(12)}  ${subject.subcommands?.map(nameOf).join(' ')}\n`
  return VERBS + subjects.map(lineOf).join('')
}
