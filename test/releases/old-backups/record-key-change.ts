// Makes a backup while an old release changes its encryption key, and one of the peer alone. The second start lacks two classes,
// so their actors keep the old key, and a sender that is being deleted cannot deliver its last send.
//
//     record-key-change.ts <release> <its folder> <directory for the results> <new key> <old key>

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { appOf, type EarlyRelease } from './app.ts'

const [release, folder, directory, key, previous] = process.argv.slice(2) as [
  EarlyRelease,
  string,
  string,
  string,
  string,
]
const library = await import(join(folder, 'node/index.ts'))
const { Account, Order, Fragile } = appOf(library, release, [])
class Daemon extends Account {
  static options = { daemon: true }
}
const start = (actors: object, encryption: object) =>
  library.createNode({
    dataDir: join(directory, 'a'),
    listen: ['/ip4/127.0.0.1/tcp/0'],
    mdns: false,
    actors,
    encryption,
  })

const first = await start({ Account, Order, Fragile, Daemon }, { key: previous })
await first.actor('Account', 'main').credit('under the old key')
await first.actor('Order', 'target').approve()
await first.leave()

const node = await start({ Fragile, Daemon }, { key, previous: [previous] })
await node.actor('Fragile', 'sender').post('target', [['whole', 'last send']])
node.deleteActor('Fragile', 'sender').catch(() => {})
while (node.status().encryption?.stage !== 'rewriting') await sleep(20)
await sleep(1000) // Nothing shows that the deletion has begun. The test fails if it has not.
await node.backup(join(directory, 'backup'))
await node.backupPeer(join(directory, 'peer'))
process.kill(process.pid, 'SIGKILL')
