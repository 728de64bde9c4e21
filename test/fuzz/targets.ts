// All decoders of bytes from outside.

import type { Targets } from './target.ts'
import { archive } from './targets/archive.ts'
import { gateway } from './targets/gateway.ts'
import { local } from './targets/local.ts'
import { network } from './targets/network.ts'
import { stored } from './targets/stored.ts'

export const targets: Targets = { ...network, ...stored, ...archive, ...local, ...gateway }
