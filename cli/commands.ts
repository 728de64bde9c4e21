// The table of commands, in the order that `mesh help` lists them.

import { actorsCommand } from './actors.ts'
import { backupCommand } from './backup.ts'
import { callCommand } from './call.ts'
import { chaosCommand } from './chaos.ts'
import { createCommand } from './create.ts'
import { dashCommand } from './dash.ts'
import { deleteCommand } from './delete.ts'
import { doctorCommand } from './doctor.ts'
import { downgradeCommand } from './downgrade.ts'
import { expelCommand } from './expel.ts'
import { explainCommand } from './explain.ts'
import { forkCommand } from './fork.ts'
import type { CommandSpec } from './helpers/command.ts'
import { historyCommand } from './history.ts'
import { initCommand } from './init.ts'
import { inviteCommand } from './invite.ts'
import { invitesCommand } from './invites.ts'
import { killCommand } from './kill.ts'
import { kvCommand } from './kv.ts'
import { leaveCommand } from './leave.ts'
import { membersCommand } from './members.ts'
import { nodeCommand } from './node.ts'
import { recoverCommand } from './recover.ts'
import { reportsCommand } from './reports.ts'
import { rescueCommand } from './rescue.ts'
import { restoreCommand } from './restore.ts'
import { rotateCommand } from './rotate.ts'
import { stateCommand } from './state.ts'
import { statusCommand } from './status.ts'
import { stopCommand } from './stop.ts'
import { testnetCommand } from './testnet.ts'
import { topCommand } from './top.ts'
import { waitCommand } from './wait.ts'

export const COMMANDS: readonly CommandSpec[] = [
  nodeCommand,
  initCommand,
  inviteCommand,
  invitesCommand,
  statusCommand,
  topCommand,
  dashCommand,
  membersCommand,
  waitCommand,
  actorsCommand,
  explainCommand,
  stateCommand,
  callCommand,
  createCommand,
  stopCommand,
  killCommand,
  deleteCommand,
  historyCommand,
  backupCommand,
  restoreCommand,
  forkCommand,
  kvCommand,
  reportsCommand,
  recoverCommand,
  rescueCommand,
  leaveCommand,
  expelCommand,
  rotateCommand,
  downgradeCommand,
  testnetCommand,
  chaosCommand,
  doctorCommand,
]
