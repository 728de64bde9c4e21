import dns from 'node:dns/promises'
import { syncBuiltinESMExports } from 'node:module'
import { expect, it } from 'vitest'
import { parseAddress, placesOf, withLoopback } from './addresses.ts'

it('a peer on this machine is also dialled on its loopback address, in case there is no network', () => {
  const own = ['127.0.0.1:4001', '192.0.2.5:4001'].map(parseAddress)
  const told = ['/ip4/192.0.2.5/tcp/4002/p2p/12D3KooWA', '/ip6/2001:db8::5/tcp/4002/p2p/12D3KooWA']
  expect(withLoopback(told, '192.0.2.5', own)).toEqual([...told, '127.0.0.1:4002'])
  expect(withLoopback(told, '192.0.2.6', own)).toEqual(told)
})

const answers: (readonly { address: string; family: number }[] | undefined)[] = []
Object.assign(dns, {
  lookup: async () => answers.shift() ?? Promise.reject(new Error('getaddrinfo EAI_AGAIN')),
})
syncBuiltinESMExports()

it('a name is looked up at each dial, stands for all its addresses, and for the last ones if the look-up fails', async () => {
  const places = async (address: string) => (await placesOf(parseAddress(address))).map(String)
  answers.push(undefined)
  expect(await places('box.example:1')).toEqual(['/dns/box.example/tcp/1'])
  answers.push([
    { address: '10.0.0.1', family: 4 },
    { address: '2001:db8::1', family: 6 },
  ])
  expect(await places('box.example:1')).toEqual(['/ip4/10.0.0.1/tcp/1', '/ip6/2001:db8::1/tcp/1'])
  answers.push([{ address: '10.0.0.2', family: 4 }])
  expect(await places('/dns4/box.example/tcp/1')).toEqual(['/ip4/10.0.0.2/tcp/1'])
  expect(await places('box.example:1')).toEqual(['/ip4/10.0.0.2/tcp/1'])
})
