// What the steps of the build know of the project.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { PACKAGE_ROOT } from '../node/entries.ts'

export const ROOT = fileURLToPath(PACKAGE_ROOT)

export interface Manifest {
  readonly name: string
  readonly version: string
  readonly license?: string
  readonly author?: string | { readonly name: string }
  readonly homepage?: string
  readonly exports: Readonly<Record<string, string | { readonly types: string }>>
  readonly scripts: Readonly<Record<string, string>>
  readonly dependencies?: Readonly<Record<string, string>>
  readonly peerDependencies?: Readonly<Record<string, string>>
}

export const manifestOf = (folder: string): Manifest =>
  JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))

const { dependencies, peerDependencies } = manifestOf(ROOT)

/** The packages that users install. All others are bundled. */
export const INSTALLED: readonly string[] = Object.keys({ ...dependencies, ...peerDependencies })
