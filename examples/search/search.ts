// npm run search -- "a question": prints the passages that are closest to the question in meaning.

import { fail, inMesh, print } from './script.ts'
import { Embedder, Library } from './server.ts'

const question = process.argv.slice(2).join(' ').trim()
if (question === '') fail('Ask something: npm run search -- "what if a disk is full?"')

await inMesh(async (node) => {
  // A worker of the pool is an ordinary actor, and already has the model.
  const vector = await node.actor(Embedder, 'pool-0').work(question)
  const matches = await node.actor(Library, 'main').search(vector, 3)
  if (matches.length === 0) throw new Error('The library is empty. Fill it: npm run embed -- FOLDER')
  for (const { file, line, score, text } of matches) {
    print(`${file}:${line} (${score.toFixed(2)})`)
    print(text)
    print('')
  }
})
