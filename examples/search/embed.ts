// npm run embed -- [folder]: embeds the folder's texts through a pool, and puts the vectors into the library.

import { hash } from 'node:crypto'
import { statSync } from 'node:fs'
import { type MeshNode, type PoolProgress, pool } from 'actor-mesh'
import { MODEL } from './model.ts'
import { type Passage, passagesIn } from './passages.ts'
import { fail, inMesh, print } from './script.ts'
import { Embedder, Library, MAX_PASSAGES } from './server.ts'

const JOB = 'passages'

function read(folder: string): Passage[] {
  const usage = 'Name a folder of texts: npm run embed -- FOLDER'
  if (!statSync(folder, { throwIfNoEntry: false })?.isDirectory()) fail(`${folder} is no folder. ${usage}`)
  const skip = (file: string, why: string): void => print(`Skipped ${file}: ${why}`)
  const passages = passagesIn(folder, skip)
    .take(MAX_PASSAGES + 1)
    .toArray()
  if (passages.length === 0) fail(`${folder} has no text. ${usage}`)
  if (passages.length > MAX_PASSAGES)
    fail(`${folder} has more than ${MAX_PASSAGES} passages. Take a smaller folder.`)
  return passages
}

/** A terminal shows one line that changes, and a log gets a line for each change. */
async function show(changes: AsyncIterable<PoolProgress>): Promise<void> {
  const { isTTY } = process.stdout
  for await (const { done, total, status, why } of changes) {
    const bar = '#'.repeat((30 * done) / total).padEnd(30, '.')
    const line = `[${bar}] ${done}/${total} ${why ?? status}`
    process.stdout.write(isTTY ? `\r${line}\x1b[K` : `${line}\n`)
  }
  if (isTTY) print('')
}

async function embedAll(node: MeshNode, passages: Passage[]): Promise<void> {
  print(`Loading ${MODEL}. The first time, that downloads 90 MB.`)
  await node.actor(Embedder, 'pool-0').work('One worker downloads the model for all.')

  const embedders = pool(node, Embedder, 3)
  const library = node.actor(Library, 'main')
  const digest = hash('sha256', JSON.stringify(passages))
  if ((await library.digest()) !== digest) {
    await embedders.job(JOB).remove()
    await library.reset(digest)
  }

  // With the same name and inputs, this finds the job of an interrupted run, or begins a cancelled job anew.
  const job = await embedders.submit(
    JOB,
    passages.map(({ text }) => text),
  )
  await job.retry()
  let stored = 0
  const store = async (): Promise<void> => {
    for await (const { index, value } of job.results()) {
      await library.put(digest, index, { ...passages[index]!, vector: value })
      stored += 1
    }
  }
  await Promise.all([show(job.watch()), store()])

  const { status, failed } = await job.progress()
  for (const { index, error } of await job.failures({ limit: 5 }))
    print(`${passages[index]!.file}: ${error.message}`)
  if (status === 'cancelled')
    throw new Error('The job was cancelled. Run "npm run embed" with the same folder to begin anew.')
  if (failed > 0)
    throw new Error(`${failed} passages failed. Run "npm run embed" with the same folder to retry them.`)
  print(`Stored ${stored} new vectors. Now try: npm run search -- "what if a disk is full?"`)
}

const passages = read(process.argv[2] ?? '../../docs')
await inMesh((node) => embedAll(node, passages))
