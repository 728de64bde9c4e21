// The classes of app.ts as a module, for commands such as `mesh check`.

import * as library from '../../../node/index.ts'
import { appFor } from './app.ts'

export const {
  Log,
  Order,
  Trainer,
  Account,
  Sender,
  Mailer,
  User,
  Box,
  Agent,
  Loner,
  Tenant,
  Squarer,
  Buyer,
} = appFor(library, 'present').actors
