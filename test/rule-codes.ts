// The code of a rule (`K1`) means something only together with the file that declares it, in the comment at its beginning.
// That file and its own test cite it bare, all others with the file's name: `keeper K1`. Documents can also write
// K1 in `mesh/logs/keeper.ts`. Two documents declare rules, too: `guarantees R1`, `protocol I5`.

import { blank, type SourceFile, type Violation } from './source-text.ts'

interface Citation {
  readonly index: number
  readonly code: string
  /** The word before the code, or before the first of several. */
  readonly name: string | undefined
}

/** A space, or the end of a line of a comment. */
const GAP = String.raw`(?: |\n *(?:\/\/|\*) +)`
/** What stands alone in quotes is data, and between bars a pattern. */
const CODE = String.raw`(?!V8)(?<![\w'"|.$#/-])(?!(?<=\0)[A-Z]\d+\0)[A-Z]\d{1,2}(?![\w'"|])`
const CITATIONS = new RegExp(
  String.raw`(?:(?<name>[a-z][\w/-]*)${GAP})?(?<codes>${CODE}(?:(?:,| and| or| to)?${GAP}${CODE})*)`,
  'g',
)
const PRODUCT = /^(mesh|checkpoint|node|testnet|sim|cli)\/.*\.(ts|txt)$/
/** The protocol's chapters have headings that name their files, and the reference is made from docstrings. */
const DOCUMENT = /^(README|ARCHITECTURE|docs\/(\w+\/)?(?!api|protocol)[\w-]+)\.md$/
const CITED_IN_FILE = new RegExp(
  String.raw`(${CODE}(?:(?:,| and| or| to)?${GAP}${CODE})*)${GAP}in${GAP}\`([\w/-]+)\.ts\``,
  'g',
)

/** Those that a source file declares. */
const rulesIn = (source: string): readonly string[] =>
  [...source.matchAll(/^\/\/ +([A-Z]\d+) /gm)].map((match) => match[1]!)

const rulesInDocument = (text: string): readonly string[] =>
  [...text.matchAll(/^(?:#+ |\| |\*\*)([A-Z]\d+)(?: |\*\*)/gm)].map((match) => match[1]!)

/**
 * The comments and strings of a source file, with the rest blackened; of the planted bugs their names and rules; of a
 * document its text without code and quoted titles of tests, as comments.
 */
function wordsIn({ path, text }: SourceFile): string {
  if (path.endsWith('.md'))
    return text
      .replace(/^```[\s\S]*?^```|^ {4}.*$|“[^”]*”/gm, (code) => code.replace(/./g, ' '))
      .replace(/^/gm, '// ')
      .replace(
        CITED_IN_FILE,
        (all, codes, name) =>
          `${name} ${codes}${'\n//'.repeat(all.split('\n').length - codes.split('\n').length)}`,
      )
      .replace(/`[^`\n]*`/g, ' ')
  if (path.endsWith('.txt')) return text.replace(/^(?!\w+ \(.*\)$).*$/gm, '')
  const code = blank(text, 'comments and strings')
  return [...text].map((char, i) => (char === code[i] && !' \n'.includes(char) ? '\0' : char)).join('')
}

function citationsIn(words: string): readonly Citation[] {
  return [...words.matchAll(CITATIONS)].flatMap(({ index, groups, 0: all }) =>
    [...groups!.codes!.matchAll(/[A-Z]\d+/g)].map((match) => ({
      index: index + all.length - groups!.codes!.length + match.index,
      code: match[0],
      name: groups!.name,
    })),
  )
}

export function checkRuleCodes(files: readonly SourceFile[]): Violation[] {
  const declared = new Map(
    files
      .filter(
        ({ path }) =>
          (PRODUCT.test(path) && !path.endsWith('.test.ts')) || /^docs\/(internals\/)?[\w-]+\.md$/.test(path),
      )
      .map(({ path, text }) => [path, path.endsWith('.md') ? rulesInDocument(text) : rulesIn(text)]),
  )
  const named = (name: string) =>
    [...declared].filter(([path]) => `/${path}`.replace(/\.\w+$/, '').endsWith(`/${name}`))
  return files
    .filter(({ path }) => PRODUCT.test(path) || DOCUMENT.test(path))
    .flatMap((file) => {
      const { path } = file
      const words = wordsIn(file)
      const own = declared.get(path.replace(/\.test\.ts$/, '.ts')) ?? []
      return citationsIn(words).flatMap(({ index, code, name }) => {
        const candidates = name === undefined ? [] : named(name)
        const rule = 'rule code'
        const line = words.slice(0, index).split('\n').length
        if (candidates.length === 0)
          return own.includes(code)
            ? []
            : [{ rule, path, detail: `line ${line}: ${code} without the name of the file that declares it` }]
        const declaring = candidates.filter(([, codes]) => codes.includes(code)).length
        if (declaring === 1) return []
        const what = declaring === 0 ? 'is not declared there' : 'could be of two files: name the folder, too'
        return [{ rule, path, detail: `line ${line}: ${name} ${code} ${what}` }]
      })
    })
}
