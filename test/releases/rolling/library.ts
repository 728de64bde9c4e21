// The release of actor-mesh that this process runs. Its folder is the program's argument.

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

const load = (file: string) => import(pathToFileURL(join(process.argv[2]!, file)).href)

export const library: typeof import('../../../node/index.ts') = await load('node/index.ts')
export const http: typeof import('../../../node/web/http/index.ts') = await load('node/web/http/index.ts')
