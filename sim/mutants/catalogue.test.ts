// Checks that the catalogue fits the present sources. `npm run sim:mutants` shows that each bug is found.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { MUTANTS } from './catalogue.ts'
import { applyHunk, type Detector } from './mutant.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8')

test.each(MUTANTS)('$name: its patch fits, and the tests that it names exist', ({ patch, tests }) => {
  for (const hunk of patch) expect(applyHunk(read(hunk.file), hunk)).not.toBe(read(hunk.file))
  // A loop may fill in the part after a comma.
  for (const { file, title } of tests) expect(read(file)).toContain(title?.split(',')[0] ?? '')
})

test('no patch uses a private member that was renamed or removed, because its source would not load', () => {
  const unknown = MUTANTS.flatMap(({ name, patch }) =>
    patch.flatMap(({ file, replace }) => {
      const patched = patch.filter((hunk) => hunk.file === file).reduce(applyHunk, read(file))
      return [...replace.matchAll(/\.(#\w+)/g)]
        .filter(([, member]) => !new RegExp(`[^.]${member}\\b`).test(patched))
        .map(([, member]) => `${name}: ${member}`)
    }),
  )
  expect(unknown).toEqual([])
})

test('every bug names a directed test, because any change gives a seed another run', () => {
  const isDirected = ({ file, title = '' }: Detector): boolean =>
    !/^sim\/swarm(\.|\/rescue-seed)/.test(file) && !/seed \d/.test(title)
  expect(MUTANTS.filter(({ tests }) => !tests.some(isDirected)).map(({ name }) => name)).toEqual([])
})

test('a bug outside mesh/ and checkpoint/ names the guarantee that it breaks, and a guarantee has three at most', () => {
  const page = read('docs/guarantees.md').replace(/\[([^\]]+)\]\([^)]+\)/g, '$1')
  const guarantees = [...page.matchAll(/^(?:### |\*\*)(.+)/gm)].map(([, text = '']) => text)
  const outside = MUTANTS.filter(({ patch }) => !patch.some(({ file }) => /^(mesh|checkpoint)\//.test(file)))
  const byGuarantee = Map.groupBy(outside, ({ guarantee }) =>
    guarantees.find((text) => guarantee !== undefined && text.startsWith(guarantee)),
  )
  expect(byGuarantee.get(undefined)?.map(({ name }) => name)).toBeUndefined()
  expect([...byGuarantee].filter(([, bugs]) => bugs.length > 3).map(([text]) => text)).toEqual([])
})

test('every bug from the description of the protocol is planted, each under its own name', () => {
  const names = MUTANTS.map(({ name }) => name)
  expect(new Set(names).size).toBe(names.length)
  const wanted =
    'ackAfterSeal minoritySeal minorityAck shortestLog forgetPromise forgetSeal ballotReuse ignoreAccepted ' +
    'snapshotAfterAccept identifyByTerm actOnUncommitted wipedDiskVotes unknownCounts reuseWriterKey skipRepair ' +
    'readBeyondL newestJournalWins noActorEpoch moveWithoutDrain retireEarly missOneJournal readWithoutConfirm ' +
    'confirmByMinority dropResultsAtTakeOver pruneByTime restartStopping syncOnlyCurrentWal ackBeforePointer'
  expect(wanted.split(' ').filter((name) => !names.includes(name))).toEqual([])
})
