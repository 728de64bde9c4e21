// The table of commands, in the order of `mesh --help`, which has to fit one screen. So a command that is about one
// subject goes into the `subcommands` of that subject. A command is loaded only when it is needed.

import type { CommandSpec } from './helpers/command.ts'

const COMMANDS = {
  init: async () => (await import('./init.ts')).initCommand,
  dev: async () => (await import('./dev.ts')).devCommand,
  node: async () => (await import('./node.ts')).nodeCommand,
  leave: async () => (await import('./leave.ts')).leaveCommand,
  testnet: async () => (await import('./testnet/testnet.ts')).testnetCommand,
  chaos: async () => (await import('./chaos.ts')).chaosCommand,
  check: async () => (await import('./check.ts')).checkCommand,
  wait: async () => (await import('./wait.ts')).waitCommand,
  submit: async () => (await import('./submit.ts')).submitCommand,
  pool: async () => (await import('./pool.ts')).poolCommand,

  status: async () => (await import('./status.ts')).statusCommand,
  dash: async () => (await import('./dash.ts')).dashCommand,
  call: async () => (await import('./call.ts')).callCommand,
  explain: async () => (await import('./explain.ts')).explainCommand,
  doctor: async () => (await import('./doctor.ts')).doctorCommand,
  reports: async () => (await import('./reports.ts')).reportsCommand,

  export: async () => (await import('./export.ts')).exportCommand,
  import: async () => (await import('./import.ts')).importCommand,
  backup: async () => (await import('./backup.ts')).backupCommand,
  restore: async () => (await import('./restore.ts')).restoreCommand,
  resume: async () => (await import('./resume.ts')).resumeCommand,
  rescue: async () => (await import('./rescue.ts')).rescueCommand,

  actors: async () => (await import('./actors/actors.ts')).actorsCommand,
  members: async () => (await import('./members/members.ts')).membersCommand,
  workflows: async () => (await import('./workflows.ts')).workflowsCommand,
  jobs: async () => (await import('./jobs.ts')).jobsCommand,
  'dead-letters': async () => (await import('./dead-letters.ts')).deadLettersCommand,
  kv: async () => (await import('./kv.ts')).kvCommand,
  archive: async () => (await import('./archive.ts')).archiveCommand,
  upgrade: async () => (await import('./upgrade.ts')).upgradeCommand,
} satisfies Record<string, () => Promise<CommandSpec>>

/** Loads the command of this name. Any other word needs all of them: for the help, or to suggest a name. */
export function loadCommands(wanted = ''): Promise<readonly CommandSpec[]> {
  const all = Object.entries(COMMANDS)
  const named = all.filter(([name]) => name === wanted)
  return Promise.all((named.length > 0 ? named : all).map(([, load]) => load()))
}
