// Next.js bundles the files of this folder in place of the package's entries for servers (node/adapters/next/config.ts).
// They have Node.js load the real ones, in a way that no bundler follows.

module.exports = (entry) => {
  const node = Reflect.get(globalThis, 'process')
  if (process.env.NEXT_RUNTIME !== 'nodejs')
    throw new Error(
      `${entry} runs only in Node.js. A page imports actor-mesh/client and actor-mesh/react, and from your app only types: write "import type"`,
    )
  // Next.js writes the values into the bundle, which is all that a standalone server has of the config.
  Reflect.set(node.env, 'ACTOR_MESH_MODULE', process.env.ACTOR_MESH_MODULE)
  Reflect.set(node.env, 'ACTOR_MESH_SETTINGS', process.env.ACTOR_MESH_SETTINGS)
  Reflect.set(node, Symbol.for('actor-mesh.next'), true) // for node/adapters/in-next.ts
  const load = node.getBuiltinModule('node:module').createRequire(`${node.cwd()}/package.json`)
  return load(entry)
}
