// The actor classes that a runtime knows.

import type { Capabilities, Capability } from '../../../mesh/capabilities.ts'
import type { ActorClass, ActorClasses } from '../../api/actor.ts'
import { BadInputError } from '../../api/errors.ts'
import { checkModule } from './isolation.ts'
import { rememberedName } from './modules.ts'
import { capabilityOf, describeType, type TypeInfo } from './type-info.ts'
import { namesOf } from './type-names.ts'

/**
 * Reads a static member of actor classes that only a module understands, such as `static indexes`. Returns what other peers learn
 * of it, or throws BadInputError. It is no hook of a `Module`, because workers and attached processes check classes without a kernel.
 */
export type Declaration = (info: TypeInfo) => Partial<Capability>

/** A test mesh has no threads that load modules, and knows the names of the classes of all its peers. */
interface InTest {
  readonly nameOf: (type: ActorClass) => string | undefined
}

export class ActorTypes {
  readonly #declarations: readonly Declaration[]
  readonly #inTest: InTest | undefined
  readonly #types = new Map<string, TypeInfo>()
  /** By class, because a reference is made from a class, whose own name may differ from that of its type. */
  readonly #classes = new Map<ActorClass, TypeInfo>()

  /** Throws BadInputError if something is no actor class, or a name is used twice. */
  constructor(
    types: ActorClasses,
    declarations: readonly Declaration[] = [],
    builtIn: readonly ActorClass[] = [],
    inTest?: InTest,
  ) {
    this.#declarations = declarations
    this.#inTest = inTest
    this.add(builtIn)
    this.add(types)
  }

  /** Throws like the constructor. */
  add(types: ActorClasses): void {
    for (const [type, name] of namesOf(types)) {
      const info = this.#describe(type, name)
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
    const declared = (info: TypeInfo): Capability =>
      this.#declarations.reduce(
        (sum, declaration) => Object.assign(sum, declaration(info)),
        capabilityOf(info),
      )
    return Object.fromEntries(this.all.map((info) => [info.name, declared(info)]))
  }

  /** Also describes an unknown class, because a peer can call actors that it cannot run. */
  find(type: string | ActorClass): TypeInfo | undefined {
    if (typeof type === 'string') return this.#types.get(type)
    const known = this.#classes.get(type)
    if (known !== undefined) return known
    // A restart in a test may give the class another name at any time.
    if (this.#inTest !== undefined) return this.#describe(type, this.#inTest.nameOf(type))
    const name = rememberedName(type)
    if (name !== undefined) return this.#types.get(name) ?? this.#describe(type, name)
    const info = this.#describe(type)
    this.#classes.set(type, info)
    return info
  }

  #describe(type: ActorClass, name?: string): TypeInfo {
    const info = describeType(type, name)
    for (const declaration of this.#declarations) declaration(info)
    return info
  }
}
