// "Upgrading actor-mesh itself" of upgrades.md, whichever engine runs it: up, back, up again, and finalized.
// One load spans all steps, so its last check also finds the notes that the former release has stored.

import { strict as assert } from 'node:assert'
import type { UpgradeStatus } from '../../node/api/upgrade.ts'
import { type MeshCommand, report, type Site, untilWhole } from './checks.ts'
import { type Images, type Starter, versionIn } from './images.ts'

export interface Deployment {
  /** One for each peer. */
  readonly peers: readonly MeshCommand[]
  /** Runs `mesh check` with the starter's image. */
  check(starter: Starter): Promise<string>
  /** Replaces the peers one at a time, with the image and the deployment files of the starter's release. */
  rollOut(starter: Starter): Promise<void>
}

const versionOf = ({ code }: Starter): string => versionIn(code)

/** The peers run `images.former` before, and `images.present` afterwards. */
export async function tryUpgrade(site: Site, images: Images, deployment: Deployment): Promise<void> {
  const { former, present } = images
  const mesh = deployment.peers[0]!
  async function expectPeersOf(starter: Starter): Promise<void> {
    for (const peer of deployment.peers) assert.equal(await peer('--version'), versionOf(starter))
  }

  await expectPeersOf(former)
  const title = `an upgrade from ${versionOf(former)} to ${versionOf(present)}, back, up again, and finalized`
  await site.withClientsOf([former.code, present.code]).planned(title, async (second) => {
    assert.match(await deployment.check(present), /Tried [1-9]/)
    for (const starter of [present, former, present]) {
      report(`       in second ${second()}, the rollout of ${versionOf(starter)} begins`)
      await deployment.rollOut(starter)
      await expectPeersOf(starter)
    }
    report(`       in second ${second()}, the finalization begins`)
    await mesh('upgrade finalize --yes')
  })
  for (const peer of deployment.peers) {
    const { phase, text }: UpgradeStatus = JSON.parse(await peer('upgrade --json'))
    assert.equal(phase, 'current', text)
  }
  await untilWhole(mesh)
}
