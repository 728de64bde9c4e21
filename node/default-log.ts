// The log of an app without a `logger`: only warnings and errors, in words, on stderr.

import { pino } from 'pino'
import type { Logger } from './api/logger.ts'
import { logText } from './printable.ts'

export const defaultLog = (): Logger =>
  pino({ level: 'warn', base: null }, { write: (line) => console.error(logText(JSON.parse(line))) })
