// How an app tests its actors in milliseconds: an alarm in 24 hours, a failover and an upgrade (docs/guide/testing.md).

import { Actor } from 'actor-mesh'
import { createTestMesh } from 'actor-mesh/test'
import { expect, test } from 'vitest'

const DAY = 24 * 3600_000

class Trial extends Actor<{ active: boolean }> {
  override state = { active: false }
  begin() {
    this.state.active = true
    this.schedule.after(DAY, this.end)
  }
  end() {
    this.state.active = false
  }
  isActive() {
    return this.state.active
  }
}

/** The next release has another shape of the state. */
class NewTrial extends Actor<{ plan: string }> {
  static readonly version = 1
  static migrate(old: { active: boolean }) {
    return { plan: old.active ? 'trial' : 'none' }
  }
  override state = { plan: 'none' }
  end() {
    this.state.plan = 'expired'
  }
  plan() {
    return this.state.plan
  }
}

test('a trial ends after 24 hours', async () => {
  await using mesh = await createTestMesh({ peers: 3, actors: { Trial } })
  const trial = mesh.actor(Trial, 'ada')
  await trial.begin()
  await mesh.advance('23 hours')
  expect(await trial.isActive()).toBe(true)
  await mesh.advance('1 hour')
  expect(await trial.isActive()).toBe(false)
})

test('a trial and its alarm survive the loss of their machine', async () => {
  await using mesh = await createTestMesh({ peers: 3, actors: { Trial } })
  const trial = mesh.actor(Trial, 'ada')
  await trial.begin()
  const host = mesh.hostOf(trial)
  await mesh.crash(host)
  expect(mesh.hostOf(trial)).not.toBe(host)
  expect(await trial.isActive()).toBe(true)
  await mesh.advance('1 day')
  expect(await trial.isActive()).toBe(false)
})

test('an upgrade migrates a running trial, and the new class ends it', async () => {
  await using mesh = await createTestMesh({ peers: 3, actors: { Trial } })
  await mesh.actor(Trial, 'ada').begin()
  await mesh.deploy({ actors: { Trial: NewTrial } })
  const trial = mesh.actor(NewTrial, 'ada')
  expect(await trial.plan()).toBe('trial')
  await mesh.advance('1 day')
  expect(await trial.plan()).toBe('expired')
})
