// The last step of a release: packs both packages in a clone, and puts the tarballs into the repository that was cloned.

import { execFileSync } from 'node:child_process'
import { CLIENT_PACKAGE } from '../client-package.ts'
import { git } from './notes.ts'

const repository = git('.', 'remote', 'get-url', 'origin')
for (const folder of ['.', `./${CLIENT_PACKAGE}`])
  execFileSync('npm', ['pack', '--loglevel=error', '--pack-destination', repository, folder], {
    stdio: 'inherit',
  })
