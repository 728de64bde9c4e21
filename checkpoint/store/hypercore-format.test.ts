// hypercore-storage migrates an older store when it opens one, and the release before cannot read the result. So an update of
// that dependency, or of rocksdb, could end the way back of every peer that merely starts.

import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { HypercoreLogs, newLog } from './hypercore-logs.ts'
import { temporaryDirectory } from './test-support/temporary-directory.ts'

/** The versions in the files of 0.6. */
const VERSIONS = { store: 2, cores: [2], manifest: 1, rocksdbTables: ['6'] }

const ADVICE =
  'this update would migrate the stores of 0.6. That takes a new mesh version, and may begin only once a directory has its mark'

/** The parts of hypercore-storage that show what is on the disk. */
interface VersionedStorage {
  /** The version to which `ready` has migrated the store. */
  readonly version: number
  readonly rocks: { readonly path: string }
  createCoreStream(): AsyncIterable<{ readonly core: { readonly version: number } }>
}

test('the installed hypercore writes the storage versions of 0.6', async () => {
  const logs = await HypercoreLogs.open(await temporaryDirectory(), {})
  try {
    const { core } = await logs.create(newLog())
    const storage: VersionedStorage = Reflect.get(core.core.state.storage, 'store')
    const cores: number[] = []
    for await (const each of storage.createCoreStream()) cores.push(each.core.version)
    const { path } = storage.rocks
    const optionsFile = (await readdir(path)).sort().findLast((name) => name.startsWith('OPTIONS-'))!
    const options = await readFile(join(path, optionsFile), 'utf8')
    const rocksdbTables = [
      ...new Set(Array.from(options.matchAll(/^ *format_version=(\d+)/gm), ([, n]) => n)),
    ]
    expect(
      { store: storage.version, cores, manifest: core.manifest?.version, rocksdbTables },
      ADVICE,
    ).toEqual(VERSIONS)
  } finally {
    await logs.close()
  }
})
