import { mesh } from 'actor-mesh/vite'
import { defineConfig } from 'vite'

export default defineConfig({
  plugins: [mesh('./mesh.ts')],
  server: { host: '127.0.0.1' },
  clearScreen: false,
})
