// The packages that only one feature needs. They are optional peer dependencies, so that no other app has to install them.

import { createRequire } from 'node:module'
import { rethrowUnless } from '../../checkpoint/expected-errors.ts'
import { PACKAGE_ROOT } from '../entries.ts'
import { MeshError } from './errors.ts'

export const S3_CLIENT = '@aws-sdk/client-s3'
export const FILE_TRACER = '@vercel/nft'

/** Throws BAD_INPUT unless actor-mesh can import the package `name`. Loads nothing. `feature` begins the message. */
export function checkInstalled(name: string, feature: string): void {
  try {
    createRequire(new URL('package.json', PACKAGE_ROOT)).resolve(name)
  } catch (cause) {
    rethrowUnless(cause, 'MODULE_NOT_FOUND')
    throw new MeshError(
      'BAD_INPUT',
      `${feature} needs the package ${name}. Run this in the project that has actor-mesh: npm install ${name}`,
      { cause },
    )
  }
}
