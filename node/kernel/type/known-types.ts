// The actor classes that a runtime knows.

import type { Capabilities, Capability } from '../../../mesh/capabilities.ts'
import type { ActorClass, ActorClasses } from '../../api/actor.ts'
import { MeshError } from '../../api/errors.ts'
import { rememberedName } from './class-origins.ts'
import { checkModule } from './isolation.ts'
import { capabilityOf, describeType, type TypeInfo } from './type-info.ts'
import { namesOf } from './type-names.ts'

/**
 * Checks a static member of a class that only a module understands, such as `static indexes`, and returns what other peers learn
 * of it. Throws BAD_INPUT. No hook of `Module`, because workers and attached processes check classes without a kernel.
 */
export type Declaration = (info: TypeInfo) => Partial<Capability>

/** Given in a test mesh, which starts no workers, and knows under which names all of its peers have their classes. */
interface TestMeshTypes {
  readonly nameOf: (type: ActorClass) => string | undefined
}

export class ActorTypes {
  readonly #declarations: readonly Declaration[]
  readonly #inTest: TestMeshTypes | undefined
  readonly #types = new Map<string, TypeInfo>()
  /** By class, because a reference is made from a class, whose own name may differ from that of its type. */
  readonly #classes = new Map<ActorClass, TypeInfo>()

  /** Throws BAD_INPUT if something is no actor class, or a name is used twice. */
  constructor(
    types: ActorClasses,
    declarations: readonly Declaration[] = [],
    builtIn: readonly ActorClass[] = [],
    inTest?: TestMeshTypes,
  ) {
    this.#declarations = declarations
    this.#inTest = inTest
    this.add(builtIn)
    this.add(types)
  }

  /** Throws BAD_INPUT, like the constructor. */
  add(types: ActorClasses): void {
    for (const [type, name] of namesOf(types)) {
      const info = this.#describe(type, name)
      if (this.#inTest === undefined) checkModule(info.name, info.isolation)
      const known = this.#types.get(info.name)
      if (known !== undefined && known.type !== type) {
        throw new MeshError(
          'BAD_INPUT',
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

  /** A class that was not registered is described on the fly, because a peer can call actors that it cannot run. */
  find(type: string | ActorClass): TypeInfo | undefined {
    if (typeof type === 'string') return this.#types.get(type)
    const known = this.#classes.get(type)
    if (known !== undefined) return known
    // Not cached: a restart in a test may register the class under another name.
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
