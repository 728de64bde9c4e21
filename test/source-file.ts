// What the rules of structure.ts need to know about a source file, read with rolldown's parser.

import { type ESTree, parseSync, Visitor } from 'rolldown/utils'

export interface SourceFile {
  /** Relative to the project's root, with slashes. */
  readonly path: string
  /** Every module that the file imports, re-exports, requires, or names in an import type. */
  readonly imports: readonly string[]
  /** Its identifiers, its chains of members such as `Math.random`, and the keywords `async` and `await`. */
  readonly names: ReadonlySet<string>
  /** Its texts that a value follows directly: in a template, or by `+`. */
  readonly beforeValues: readonly string[]
}

export function parseSource(path: string, text: string): SourceFile {
  const imports: string[] = []
  const names = new Set<string>()
  const beforeValues: string[] = []
  const addImport = (source: ESTree.Node | null | undefined): void => {
    if (source?.type === 'Literal' && typeof source.value === 'string') imports.push(source.value)
  }
  const addSource = ({ source }: { readonly source: ESTree.Node | null }): void => addImport(source)
  const addAsync = ({ async }: { readonly async: boolean }): void => {
    if (async) names.add('async')
  }
  new Visitor({
    ImportDeclaration: addSource,
    ImportExpression: addSource,
    ExportAllDeclaration: addSource,
    ExportNamedDeclaration: addSource,
    TSImportType: addSource,
    CallExpression: (call) => {
      if (chainOf(call.callee) === 'require') addImport(call.arguments[0])
    },
    Identifier: ({ name }) => void names.add(name),
    MemberExpression: (member) => void names.add(chainOf(member)),
    TemplateLiteral: ({ quasis }) =>
      void beforeValues.push(...quasis.slice(0, -1).map(({ value }) => value.raw)),
    BinaryExpression: ({ operator, left }) => {
      if (operator === '+' && left.type === 'Literal' && typeof left.value === 'string')
        beforeValues.push(left.value)
    },
    AwaitExpression: () => void names.add('await'),
    ArrowFunctionExpression: addAsync,
    FunctionDeclaration: addAsync,
    FunctionExpression: addAsync,
  }).visit(parseSync(path, text).program)
  return { path, imports, names, beforeValues }
}

/** Such as `import.meta.url`. Any part that is not a plain name is a question mark. */
function chainOf(node: ESTree.Node): string {
  if (node.type === 'Identifier') return node.name
  if (node.type === 'MetaProperty') return `${node.meta.name}.${node.property.name}`
  if (node.type === 'MemberExpression' && !node.computed)
    return `${chainOf(node.object)}.${chainOf(node.property)}`
  return '?'
}
