import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { createTestMesh, everyCrash, type TestMesh } from 'actor-mesh/test'
import { mockModel } from './mock-model.ts'
import { model } from './model.ts'
import { Agent } from './server.ts'
import { shop } from './shop.ts'

const thoughts = mock.method(model, 'doStream', mockModel(null).doStream).mock
const lookUps = mock.method(shop, 'lookUp').mock
const refunds = mock.method(shop, 'refund').mock

/** Resolves when the agent waits for an approval. */
async function complain(mesh: TestMesh) {
  for (const spy of [thoughts, lookUps, refunds]) spy.resetCalls()
  const agent = mesh.actor(Agent, 'ada')
  await agent.ask('Order 42 arrived broken.')
  await mesh.advance('1 minute')
  assert.equal(refunds.callCount(), 0)
  const { messages } = await agent.view()
  return { agent, id: messages.at(-1)!.calls[0].id }
}

test('at every crash: one refund, each word once, and a follow-up tomorrow', async (t) => {
  const crashes = await everyCrash({ actors: { Agent } }, async (mesh, crash) => {
    const { agent, id } = await complain(mesh)
    await agent.decide(id, 'yes')
    await mesh.advance('25 hours')

    const { messages, status } = await agent.view()
    assert.equal(status, undefined)
    assert.deepEqual(
      messages.map(({ text }) => text),
      [
        'Order 42 arrived broken.',
        'I am sorry to hear that. Let me find your order.',
        'I can refund that, once a person approves.',
        'Your money is on its way.',
        'I will check with you tomorrow.',
        'Ask about order 42.',
        'Hello again! Has the money for order 42 arrived?',
      ],
    )
    assert.equal(new Set(refunds.calls.map(({ arguments: [, key] }) => key)).size, 1)
    // Only the step that the crash interrupts may run again. For a tool, that takes the loss of its record.
    const tools = lookUps.callCount() + refunds.callCount()
    assert.ok(tools <= (crash?.startsWith('before') ? 3 : 2))
    assert.ok(tools + thoughts.callCount() <= (crash ? 8 : 7))
  })
  t.diagnostic(`${crashes.length} crashes`)
})

for (const verdict of ['no', undefined] as const)
  test(`nothing is refunded after ${verdict ? 'a no' : 'a day without a verdict'}`, async (t) => {
    const mesh = await createTestMesh({ actors: { Agent } })
    t.after(() => mesh.close())
    const { agent, id } = await complain(mesh)
    if (verdict) await agent.decide(id, verdict)
    await mesh.advance(verdict ? '1 minute' : '25 hours')
    assert.match((await agent.view()).messages.at(-1)!.text, /not approved/)
    assert.equal(refunds.callCount(), 0)
  })

test('after a stop the talk goes on, and a late approval counts for no other refund', async (t) => {
  const mesh = await createTestMesh({ actors: { Agent } })
  t.after(() => mesh.close())
  const { agent, id } = await complain(mesh)
  await assert.rejects(agent.ask('Hello?'), { code: 'BUSY' })
  await agent.stop()
  await mesh.settle()
  await complain(mesh)
  await agent.decide(id, 'yes')
  await mesh.advance('1 minute')
  assert.equal(refunds.callCount(), 0)
})
