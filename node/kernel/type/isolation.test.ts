// From which module a thread loads its class.

import { expect, test } from 'vitest'
import { Actor } from '../../api/actor.ts'
import { rememberModule } from './class-origins.ts'
import { describeType } from './type-info.ts'

test('a class has the module that it names, and a subclass the one from which the mesh has loaded it', () => {
  class Base extends Actor {
    static readonly options = { isolation: { worker: 'file:///base.ts' } }
  }
  class Loaded extends Base {}
  class Given extends Base {}
  for (const type of [Base, Loaded]) rememberModule(type, 'file:///app.ts')
  const modules = [Base, Loaded, Given].map((type) => describeType(type).isolation?.module)
  expect(modules).toEqual(['file:///base.ts', 'file:///app.ts', 'file:///base.ts'])
})
