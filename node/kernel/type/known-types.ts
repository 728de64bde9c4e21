// The actor classes that a runtime knows.

import type { Capabilities } from '../../../mesh/capabilities.ts'
import type { ActorClass, ActorClasses } from '../../api/actor.ts'
import { BadInputError } from '../../api/errors.ts'
import { checkModule } from './isolation.ts'
import { rememberedName } from './modules.ts'
import { capabilityOf, describeType, type TypeInfo } from './type-info.ts'
import { namesOf } from './type-names.ts'

/** A test mesh has no threads that load modules, and knows the names of the classes of all its peers. */
interface InTest {
  readonly nameOf: (type: ActorClass) => string | undefined
}

export class ActorTypes {
  readonly #inTest: InTest | undefined
  readonly #types = new Map<string, TypeInfo>()
  /** By class, because a reference is made from a class, whose own name may differ from that of its type. */
  readonly #classes = new Map<ActorClass, TypeInfo>()

  /** Throws BadInputError if something is no actor class, or a name is used twice. */
  constructor(types: ActorClasses, builtIn: readonly ActorClass[] = [], inTest?: InTest) {
    this.#inTest = inTest
    this.add(builtIn)
    this.add(types)
  }

  /** Throws like the constructor. */
  add(types: ActorClasses): void {
    for (const [type, name] of namesOf(types)) {
      const info = describeType(type, name)
      if (this.#inTest === undefined) checkModule(info.name, info.isolation)
      const known = this.#types.get(info.name)
      if (known !== undefined && known.type !== type) {
        throw new BadInputError(
          `two actor classes are named ${info.name}: give them names of their own, as in actors: { ${info.name}, Other${info.name}: … }`,
        )
      }
      this.#types.set(info.name, info)
      this.#classes.set(type, info)
    }
  }

  get all(): readonly TypeInfo[] {
    return [...this.#types.values()]
  }
  get names(): readonly string[] {
    return [...this.#types.keys()]
  }
  get capabilities(): Capabilities {
    return Object.fromEntries(this.all.map((info) => [info.name, capabilityOf(info)]))
  }

  /** Also describes an unknown class, because a peer can call actors that it cannot run. */
  find(type: string | ActorClass): TypeInfo | undefined {
    if (typeof type === 'string') return this.#types.get(type)
    const known = this.#classes.get(type)
    if (known !== undefined) return known
    // A restart in a test may give the class another name at any time.
    if (this.#inTest !== undefined) return describeType(type, this.#inTest.nameOf(type))
    const name = rememberedName(type)
    if (name !== undefined) return this.#types.get(name) ?? describeType(type, name)
    const info = describeType(type)
    this.#classes.set(type, info)
    return info
  }
}
