// The table of commands, in the order that `mesh help` lists them. A command is loaded only when it is needed.

import type { CommandSpec } from './helpers/command.ts'

const COMMANDS: Readonly<Record<string, () => Promise<CommandSpec>>> = {
  node: async () => (await import('./node.ts')).nodeCommand,
  invite: async () => (await import('./invite.ts')).inviteCommand,
  invites: async () => (await import('./invites.ts')).invitesCommand,
  status: async () => (await import('./status.ts')).statusCommand,
  top: async () => (await import('./top.ts')).topCommand,
  dash: async () => (await import('./dash.ts')).dashCommand,
  members: async () => (await import('./members.ts')).membersCommand,
  wait: async () => (await import('./wait.ts')).waitCommand,
  actors: async () => (await import('./actors.ts')).actorsCommand,
  explain: async () => (await import('./explain.ts')).explainCommand,
  state: async () => (await import('./state.ts')).stateCommand,
  'dead-letters': async () => (await import('./dead-letters.ts')).deadLettersCommand,
  call: async () => (await import('./call.ts')).callCommand,
  create: async () => (await import('./create.ts')).createCommand,
  stop: async () => (await import('./stop.ts')).stopCommand,
  kill: async () => (await import('./kill.ts')).killCommand,
  restart: async () => (await import('./restart.ts')).restartCommand,
  delete: async () => (await import('./delete.ts')).deleteCommand,
  history: async () => (await import('./history.ts')).historyCommand,
  backup: async () => (await import('./backup.ts')).backupCommand,
  restore: async () => (await import('./restore.ts')).restoreCommand,
  fork: async () => (await import('./fork.ts')).forkCommand,
  kv: async () => (await import('./kv.ts')).kvCommand,
  reports: async () => (await import('./reports.ts')).reportsCommand,
  recover: async () => (await import('./recover.ts')).recoverCommand,
  rescue: async () => (await import('./rescue.ts')).rescueCommand,
  leave: async () => (await import('./leave.ts')).leaveCommand,
  role: async () => (await import('./role.ts')).roleCommand,
  expel: async () => (await import('./expel.ts')).expelCommand,
  rotate: async () => (await import('./rotate.ts')).rotateCommand,
  testnet: async () => (await import('./testnet.ts')).testnetCommand,
  chaos: async () => (await import('./chaos.ts')).chaosCommand,
  doctor: async () => (await import('./doctor.ts')).doctorCommand,
}

/** Loads the command of this name. Any other word needs all of them: for the help, or to suggest a name. */
export function loadCommands(name = ''): Promise<readonly CommandSpec[]> {
  const wanted = Object.hasOwn(COMMANDS, name) ? [COMMANDS[name]!] : Object.values(COMMANDS)
  return Promise.all(wanted.map((load) => load()))
}
