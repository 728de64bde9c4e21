// Makes the API reference from the declarations that the compiler emits: every export of some entries with its docstring
// and type, and the types that these use.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { wrap } from '../cli/helpers/output.ts'

export const API_PATH = 'docs/reference/api.md'

/** Modules in the order of the document, with the headings for readers. */
const GROUPS: readonly (readonly [title: string, modules: RegExp])[] = [
  ['Node', /^node\/(on-demand|api\/(node|logger))$/],
  ['Actors', /^node\/api\/(?!errors$|node$|logger$|admin$)/],
  ['Admin', /^node\/api\/admin$/],
  ['Gateway', /^node\/web\/http\//],
  ['Client', /^node\/web\/(client|react)\//],
  ['Errors', /^node\/api\/errors$/],
  ['Mesh', /^mesh\//],
  ['Tests', /^testnet\//],
]

export interface Declaration {
  readonly name: string
  readonly module: string
  readonly docstring: string
  readonly code: string
}

export interface Api {
  /** Exports in the order of their modules, and of the text there. */
  readonly exported: readonly Declaration[]
  /** Types that the exports use and that cannot be imported. */
  readonly parts: readonly Declaration[]
}

/** Reads the declarations below `folder`. */
export function readApi(folder: string, entries: readonly string[] = ['node']): Api {
  const exports = entries.flatMap((entry) => {
    const index = readFileSync(join(folder, entry, 'index.d.ts'), 'utf8')
    const own = [...index.matchAll(/^export declare \w+ (\w+)/gm)].map(([, name]) => name!)
    const others = [...index.matchAll(/export (?:type )?\{([^}]*)\} from '([^']+)'/g)].map(
      ([, names, from]) => ({
        names: names!.match(/\w+(?=\s*(?:,|$))/g) ?? [],
        module: join(entry, from!).replace(/\.ts$/, ''),
      }),
    )
    return [{ names: own, module: join(entry, 'index') }, ...others]
  })
  const declarations = exports.flatMap(({ module }) =>
    declarationsOf(readFileSync(join(folder, `${module}.d.ts`), 'utf8'), module),
  )
  const wanted = new Map(exports.flatMap(({ names, module }) => names.map((name) => [name, module])))
  const exported = declarations.filter(({ name, module }) => wanted.get(name) === module)
  const missing = [...wanted.keys()].filter((name) => !exported.some((each) => each.name === name))
  if (missing.length > 0) throw new Error(`no declaration was found of ${missing.join(', ')}`)
  const parts: Declaration[] = []
  for (const { code } of [...exported].concat(parts)) collect(code)
  return { exported: unique(exported), parts }

  function collect(code: string): void {
    const words = new Set(code.replace(/\/\*\*[\s\S]*?\*\//g, '').match(/\b[A-Z]\w+\b/g))
    for (const declaration of declarations) {
      if (!words.has(declaration.name) || wanted.has(declaration.name)) continue
      if (parts.some(({ name }) => name === declaration.name)) continue
      parts.push(declaration)
      collect(declaration.code)
    }
  }
}

/** The declarations of a module as the compiler formats them: each begins and ends at the margin. */
function declarationsOf(text: string, module: string): readonly Declaration[] {
  const form =
    /^(\/\*\*(?:(?!\*\/)[\s\S])*\*\/\n)?(?:export )?((?:declare (?:abstract )?(?:class|function|const)|interface|type) (\w+)(?:.*;|[\s\S]*?^\}(?:.*[^{\n])?))$/gm
  return [...text.matchAll(form)].map(([, docstring = '', code, name]) => ({
    name: name!,
    module,
    docstring: docstring
      .split('\n')
      .map((line) => line.replace(/^\/\*\* ?|^ \*\/|^ \* ?| ?\*\/$/g, ''))
      .join('\n')
      .trim()
      .replace(/\{@link ([\w.]+)\}/g, '`$1`'),
    code: code!.replace(/^declare /, '').replace(/^ {4}#private;\n/gm, ''),
  }))
}

/** One declaration for each name. A value and a type of one name, such as `MeshError`, are shown together. */
const unique = (declarations: readonly Declaration[]): readonly Declaration[] =>
  [...Map.groupBy(declarations, ({ name }) => name).values()].map((same) => {
    const byKeyword = Map.groupBy(same, ({ code }) => code.split(' ', 1)[0])
    return { ...same[0]!, code: [...byKeyword.values()].map(([first]) => first!.code).join('\n') }
  })

export function apiText({ exported, parts }: Api): string {
  const groups = GROUPS.map(([title, modules]) => ({
    title,
    all: exported.filter(({ module }) => modules.test(module)),
  }))
  const entry = ({ name, docstring, code }: Declaration): string =>
    [`### ${name}`, ...(docstring === '' ? [] : [docstring]), `\`\`\`ts\n${code}\n\`\`\``].join('\n\n')
  return `${[
    '# API',
    'Everything that `actor-mesh` and its entries `/admin`, `/http`, `/client`, `/react`, `/server` and `/test` export, from their docstrings.\nWritten by `npm run build`: change those, not this.\nBegin with [the tutorial](../guide/tutorial.md). Tables of options, events and errors are in [options-and-errors.md](options-and-errors.md).',
    ...groups.map(({ title, all }) =>
      wrap(
        all.map(({ name }) => `[${name}](#${name.toLowerCase()})`).join(' · '),
        '  ',
        `- ${title}: `,
      ).trimEnd(),
    ),
    ...groups.flatMap(({ title, all }) => [`## ${title}`, ...all.map(entry)]),
    '## Parts of these',
    'Types that the ones above are made of. They cannot be imported by name.',
    ...parts.map(entry),
  ]
    .join('\n\n')
    .replace(/\n\n(?=- \w+: )/g, '\n')
    .replace('\n- Node', '\n\n- Node')}\n`
}
