// Asks the compiler for the members of the project's types, with their docstrings. Only the compiler knows what
// `Omit`, `Pick` and `extends` leave in a type.

import { join } from 'node:path'
import { isInterfaceDeclaration } from 'typescript/ast/is'
import { API, type Checker, type Project, SymbolFlags, type Type } from 'typescript/sync'

export interface Member {
  readonly name: string
  /** Empty if it has none. */
  readonly docstring: string
  /** The members of its type. Of a union, those of the objects in it. */
  members(): readonly Member[]
}

/** Holds a process of the compiler until it is closed. */
export class Docstrings {
  readonly #root: string
  readonly #api: API
  readonly #project: Project
  readonly #checker: Checker

  constructor(root: string) {
    const config = join(root, 'tsconfig.build.json')
    this.#root = root
    this.#api = new API({ cwd: root })
    this.#project = this.#api.createSnapshot({ openProjects: [config] }).getConfiguredProject(config)!
    this.#checker = this.#project.checker
  }

  /** The members of an interface or a constant that the file exports. */
  membersOf(file: string, name: string): readonly Member[] {
    const checker = this.#checker
    const source = this.#project.program.getSourceFile(join(this.#root, file))
    const symbol = source && checker.getMemberInModuleExports(checker.getSymbolAtLocation(source)!, name)
    if (symbol === undefined) throw new Error(`${file} does not export ${name}`)
    if (!(symbol.flags & SymbolFlags.Interface)) return this.#membersIn(checker.getTypeOfSymbol(symbol)!)
    // A second declaration of an interface is internal, as that of NodeSettings, so only the bases of the first count.
    const first = symbol.declarations[0]!.resolve()!
    const bases = isInterfaceDeclaration(first) ? (first.heritageClauses?.[0]?.types ?? []) : []
    const inherited = bases.flatMap((base) => this.#membersIn(checker.getTypeAtLocation(base)!))
    const own = new Set([...symbol.getMembers().values()].map(({ name }) => name))
    const all = this.#membersIn(checker.getDeclaredTypeOfSymbol(symbol))
    return all.filter(({ name }) => own.has(name) || inherited.some((member) => member.name === name))
  }

  close(): void {
    this.#api.close()
  }

  #membersIn(type: Type): readonly Member[] {
    if (type.isUnionType()) return type.getTypes().flatMap((each) => this.#membersIn(each))
    const isObject = (each: Type): boolean => each.isObjectType()
    if (!(type.isIntersectionType() ? type.getTypes().every(isObject) : isObject(type))) return []
    return this.#checker.getPropertiesOfType(type).map((symbol) => ({
      name: symbol.name,
      docstring: symbol.getDocumentationComment(this.#checker),
      members: () => this.#membersIn(this.#checker.getTypeOfSymbol(symbol)!),
    }))
  }
}
