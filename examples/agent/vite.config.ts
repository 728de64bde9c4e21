import { defineConfig } from 'vite'

// `dedupe`, because actor-mesh is a link to a folder with a React of its own. An installed package has none.
export default defineConfig({ root: 'page', resolve: { dedupe: ['react'] } })
