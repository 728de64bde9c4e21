// The table of commands, in the groups and the order of `mesh help`. A command is loaded only when it is needed.

import type { CommandSpec } from './helpers/command.ts'

const GROUPS: Readonly<Record<string, Readonly<Record<string, () => Promise<CommandSpec>>>>> = {
  'Run a peer': {
    init: async () => (await import('./init.ts')).initCommand,
    node: async () => (await import('./node.ts')).nodeCommand,
    dev: async () => (await import('./dev.ts')).devCommand,
    leave: async () => (await import('./leave.ts')).leaveCommand,
    doctor: async () => (await import('./doctor.ts')).doctorCommand,
    check: async () => (await import('./check.ts')).checkCommand,
  },
  'Look at the mesh': {
    status: async () => (await import('./status.ts')).statusCommand,
    dash: async () => (await import('./dash.ts')).dashCommand,
    reports: async () => (await import('./reports.ts')).reportsCommand,
    wait: async () => (await import('./wait.ts')).waitCommand,
  },
  'Look at actors': {
    actors: async () => (await import('./actors.ts')).actorsCommand,
    find: async () => (await import('./find.ts')).findCommand,
    workflows: async () => (await import('./workflows.ts')).workflowsCommand,
    jobs: async () => (await import('./jobs.ts')).jobsCommand,
    explain: async () => (await import('./explain.ts')).explainCommand,
    state: async () => (await import('./state.ts')).stateCommand,
    history: async () => (await import('./history.ts')).historyCommand,
    export: async () => (await import('./export.ts')).exportCommand,
  },
  'Change actors and data': {
    call: async () => (await import('./call.ts')).callCommand,
    create: async () => (await import('./create.ts')).createCommand,
    import: async () => (await import('./import.ts')).importCommand,
    migrate: async () => (await import('./migrate.ts')).migrateCommand,
    restart: async () => (await import('./restart.ts')).restartCommand,
    rewind: async () => (await import('./rewind.ts')).rewindCommand,
    delete: async () => (await import('./delete.ts')).deleteCommand,
    erase: async () => (await import('./erase.ts')).eraseCommand,
    terminate: async () => (await import('./terminate.ts')).terminateCommand,
    'dead-letters': async () => (await import('./dead-letters.ts')).deadLettersCommand,
    consumers: async () => (await import('./consumers.ts')).consumersCommand,
    kv: async () => (await import('./kv.ts')).kvCommand,
  },
  Members: {
    members: async () => (await import('./members.ts')).membersCommand,
    invite: async () => (await import('./invite.ts')).inviteCommand,
    role: async () => (await import('./role.ts')).roleCommand,
    remove: async () => (await import('./remove.ts')).removeCommand,
    expel: async () => (await import('./expel.ts')).expelCommand,
    'rotate-secret': async () => (await import('./rotate-secret.ts')).rotateSecretCommand,
  },
  'Backups and lost disks': {
    archive: async () => (await import('./archive.ts')).archiveCommand,
    backup: async () => (await import('./backup.ts')).backupCommand,
    restore: async () => (await import('./restore.ts')).restoreCommand,
    resume: async () => (await import('./resume.ts')).resumeCommand,
    rescue: async () => (await import('./rescue.ts')).rescueCommand,
  },
  'Try it on this machine': {
    testnet: async () => (await import('./testnet.ts')).testnetCommand,
    chaos: async () => (await import('./chaos.ts')).chaosCommand,
  },
}

/** Loads the command of this name. Any other word needs all of them: for the help, or to suggest a name. */
export function loadCommands(wanted = ''): Promise<readonly CommandSpec[]> {
  const all = Object.entries(GROUPS).flatMap(([group, commands]) =>
    Object.entries(commands).map(([name, load]) => ({ group, name, load })),
  )
  const named = all.find(({ name }) => name === wanted)
  return Promise.all((named ? [named] : all).map(async ({ group, load }) => ({ ...(await load()), group })))
}
