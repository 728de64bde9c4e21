// Runs one part of a release in a fresh clone, and notes that it has passed. run.ts starts it in namespaces of its own.
//
//     in-clone.ts <repository> <commit> <an empty folder> <part>
//
// - [reads-are-seen] No list says which parts read documents. The clone's file system stamps a file at each read, by any
//   program. A document counts as unread only if it still has the access time that it got here.

import { execFileSync, spawnSync } from 'node:child_process'
import { lstatSync, lutimesSync } from 'node:fs'
import { withSystemPath } from '../../testnet/packets/namespace.ts'
import { documentsOf, git, writeNote } from './notes.ts'

const [repository, commit, clone, part] = process.argv.slice(2) as [string, string, string, string]
const source = { repository, commit }
const since = performance.now()

execFileSync('mount', ['-t', 'tmpfs', '-o', 'strictatime,mode=755', 'release', clone]) // [reads-are-seen]
process.chdir(clone)
git('.', 'clone', '--quiet', '--shared', '--no-checkout', repository, '.')
git('.', 'checkout', '--quiet', '--detach', commit)
const documents = documentsOf(source)
for (const path of documents) lutimesSync(path, 0, new Date())

process.on('SIGINT', () => {}) // The end of this process would kill a part that is still cleaning up.
const env = withSystemPath(process.env) // without the programs of the repository's own node_modules
if (spawnSync('bash', ['-c', part], { env, stdio: 'inherit' }).status !== 0) process.exit(1)

const unread = documents.filter((path) => lstatSync(path, { throwIfNoEntry: false })?.atimeMs === 0)
writeNote(source, { part, seconds: Math.round((performance.now() - since) / 1000), unread })
