// Much data goes into a bucket, and comes back: all of it beside a plain download, and one actor of it.

import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { openObjects } from '../../checkpoint/archive/address.ts'
import { inParallel } from '../../checkpoint/archive/in-parallel.ts'
import { hasSeaweed, startSeaweed } from '../../checkpoint/archive/test-support/seaweed.ts'
import { restoreMesh } from '../../node/index.ts'
import { meshSystem } from '../day/mesh.ts'
import { ready, SERVERS } from '../day/system.ts'
import { type Case, metric } from '../harness/case.ts'
import { each } from '../harness/drive.ts'
import { addressOf, HOST, IN_FLIGHT, secondsOf } from './gigabytes.ts'
import { DOCUMENT_BYTES } from './host.ts'

const DOWNLOADS_AT_ONCE = 8

export const restoring = (bytes: number): Case => ({
  name: 'archive',
  about: 'much data is uploaded to an S3 server, and restored, beside downloading it',
  async run(bench) {
    if (!hasSeaweed) return [{ kind: 'note', text: 'It needs `weed`, the program of SeaweedFS.' }]
    const bucket = await startSeaweed()
    bench.teardown(() => bucket.stop())
    const archive = { url: bucket.url('mesh'), credentials: bucket.credentials }
    const mesh = await meshSystem(bench, [], HOST, { archive })
    const count = Math.round(bytes / DOCUMENT_BYTES)
    await each(count, IN_FLIGHT, (n) => mesh.node.call(...addressOf(n), 'write', []))
    const at = Date.now()
    const [host] = mesh.processes()
    const lag = await secondsOf(
      ready(async () => {
        if ((await host!.run('archivedUpTo')) < at) throw new Error('the archive is behind')
      }),
    )
    const uploaded = bucket.counts.bytesUp
    for (const n of SERVERS) await mesh.servers.kill(n)
    const downloaded = async (work: () => Promise<unknown>) => {
      const before = bucket.counts.bytesDown
      return { seconds: await secondsOf(work()), bytes: bucket.counts.bytesDown - before }
    }

    const objects = await openObjects(archive)
    bench.teardown(() => objects.close())
    const into = bench.directory()
    const download = await downloaded(async () =>
      inParallel(await objects.list(''), DOWNLOADS_AT_ONCE, async ({ name }) =>
        writeFile(join(into, name.replaceAll('/', '-')), (await objects.get(name))!, { flush: true }),
      ),
    )
    const dataDir = bench.directory()
    const whole = await downloaded(() => restoreMesh(archive, dataDir))

    // An empty mesh has nothing of it on its disks.
    const other = await meshSystem(bench, [], HOST)
    const [type, name] = addressOf(count >> 1)
    const one = await downloaded(() =>
      other.processes()[0]!.run('restoreOne', { type, name, source: archive }),
    )
    return [
      metric('the upload', 'for each new byte', 'bytes', uploaded / bytes),
      metric('the upload', 'behind, after writing at full speed', 's', lag),
      metric('a restore', 'the mesh', 's', whole.seconds, ['downloading the archive', download.seconds]),
      metric('a restore', 'one actor', 's', one.seconds),
      metric(
        'a restore',
        'one actor: share of the archive that it reads',
        '%',
        (100 * one.bytes) / download.bytes,
      ),
    ]
  },
})
