import { expect, onTestFinished, test, vi } from 'vitest'
import { isOwnHost } from './own-hosts.ts'

test.each([
  ['LocalHost:3000', true],
  ['app.localhost', true],
  ['192.168.1.2:80', true],
  ['[::1]:80', true],
  ['a.b.tunnel.example', true],
  ['tunnel.example', true],
  ['a.team.example', true],
  ['laptop:3000', true],
  ['a.b.team.example', false],
  ['eviltunnel.example', false],
  ['tunnel-example', false],
  ['localhost.evil.example', false],
  ['127.0.0.1.evil.example', false],
  ['evil.example@localhost', false],
  [undefined, false],
])('the host %s is our own: %s', (host, isOwn) => {
  vi.stubEnv('MESH_ALLOWED_HOSTS', 'desk, laptop')
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(isOwnHost(host, ['.tunnel.example', '*.team.example'])).toBe(isOwn)
})
