// The list of the bundled packages, with their versions and the texts of their licences.

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { manifestOf } from './project.ts'

/** These only ask that their text and notices are passed on. */
const ALLOWED = /^(MIT|ISC|Apache-2\.0|Apache-2\.0 OR MIT)$/
const PACKAGE_FOLDER = /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/

const INTRODUCTION = `The files in this folder contain code of the following packages.
The binaries in prebuilds/ are unchanged copies from the packages of their names.
They contain the libraries that these packages wrap. Two of these have other authors.
Later sections have the texts of their licences.

RocksDB, Apache-2.0: Copyright (c) 2011-present Facebook, Inc., and the LevelDB Authors
libsodium, ISC: Copyright (c) 2013-present Frank Denis
`

/** `files`: all that were bundled or copied. Throws for a licence that nobody has looked at. */
export function licencesOf(files: readonly string[]): string {
  const folders = new Set(files.flatMap((file) => PACKAGE_FOLDER.exec(file) ?? []))
  const byText = Map.groupBy([...folders].sort(), textOf)
  const sections = [...byText].map(([text, all]) => `${all.map(titleOf).join('\n')}\n\n${text}\n`)
  return [INTRODUCTION, ...sections].join(`\n${'='.repeat(80)}\n\n`)
}

function titleOf(folder: string): string {
  const { name, version, license = 'none', author, homepage } = manifestOf(folder)
  if (!ALLOWED.test(license))
    throw new Error(
      `${name} has the licence ${license}: if that allows bundling, add it to build/licences.ts`,
    )
  const by = typeof author === 'object' ? author.name : author
  return [`${name}@${version}`, license, by, homepage].filter(Boolean).join(', ')
}

function textOf(folder: string): string {
  const texts = readdirSync(folder)
    .filter((name) => /^(licen[cs]e|notice|copying)/i.test(name))
    .map((name) => readFileSync(join(folder, name), 'utf8').trim())
  return (
    texts.join('\n\n') ||
    'These packages name their licence, but have no file for it. Other sections have its text.'
  )
}
