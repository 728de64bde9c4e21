import { expect, test } from 'vitest'
import { authActors } from '../../node/adapters/better-auth/index.ts'
import { everyCrash } from '../../testnet/in-process/index.ts'
import { authOn, census, person, signUp } from './app.ts'

test('a crash at any record leaves a whole sign-up, or nothing and a free address', async () => {
  const outcomes = new Set<string>()
  await everyCrash({ peers: 3, actors: authActors }, async (mesh, crash) => {
    const auth = authOn(mesh.node)
    const ada = await signUp(auth, 'ada').catch(() => void expect(crash).toContain('with caller'))
    await mesh.advance('1 minute')
    const isEmpty = Object.keys(await census(mesh.node)).length === 0
    outcomes.add(ada ? 'answered' : isEmpty ? 'nothing' : 'unanswered')
    if (ada) expect((await auth.api.getSession({ headers: ada.headers }))?.user.id).toBe(ada.id)
    else if (isEmpty) await signUp(auth, 'ada')
    expect(await census(mesh.node)).toEqual({ user: 1, account: 1, session: 1 })
    if (!ada) await auth.api.signInEmail({ body: person('ada') })
  })
  expect([...outcomes].sort()).toEqual(['answered', 'nothing', 'unanswered'])
}, 600_000)
