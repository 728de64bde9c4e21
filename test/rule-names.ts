// A rule is a list item in a comment of the file that enforces it, and begins with its name in square brackets. Everybody
// cites it by that name. The promises of docs/guarantees.md are cited in the same way, by their headings.

import { blank, type SourceFile, type Violation } from './source-text.ts'

/** Two words or more. A range of letters in a pattern is no name. */
const NAME = String.raw`\[(?![a-z]-[a-z](?:\]|[a-z]-[a-z]\]))([a-z]+(?:-[a-z]+)+)\]`
const DECLARATION = new RegExp(String.raw`^ *(?://|\*) +- ${NAME} `, 'gm')
/** Neither a link, nor a selector of CSS. */
const CITATION = new RegExp(String.raw`(?<!\w)${NAME}(?!\()`, 'g')
/** A letter with a number. In quotes, it is data. */
const CODE = /(?<=[ (`])(?!V8|S3\b)[A-Z]\d{1,2}(?=[ ,.:;)`]|$)|(?<=')(?!S3\b)[A-Z]\d{1,2}(?=:? )/gm

const SOURCE = /^(mesh|checkpoint|node|testnet|sim|cli)\/.*\.(ts|txt)$/
/** The reference of the API is made from docstrings. */
const DOCUMENT = /^(?!docs\/reference\/api\.md).*\.md$/

function declaredIn({ path, text }: SourceFile): readonly string[] {
  if (path.endsWith('.ts')) return [...text.matchAll(DECLARATION)].map(([, name]) => name!)
  if (path !== 'docs/guarantees.md') return []
  const promises = text.split(/^## /m).find((section) => section.startsWith('The promises')) ?? ''
  return [...promises.matchAll(/^### (.*)/gm)].map(([, title]) => title!.toLowerCase().replaceAll(' ', '-'))
}

/** The codes in the comments and strings of a source file, or in a document outside its examples. */
function codesIn({ path, text }: SourceFile): readonly string[] {
  if (!path.endsWith('.ts')) return text.replace(/^```[\s\S]*?^```/gm, '').match(CODE) ?? []
  return [...text.matchAll(CODE)]
    .filter(({ index }) => blank(text, 'comments and strings')[index] === ' ')
    .map(([code]) => code)
}

export function checkRuleNames(all: readonly SourceFile[]): Violation[] {
  const files = all.filter(({ path }) => SOURCE.test(path) || DOCUMENT.test(path))
  const violations: Violation[] = []
  const report = ({ path }: SourceFile, detail: string) =>
    violations.push({ rule: 'rule name', path, detail })
  const declared = new Map<string, string>()
  for (const file of files) {
    for (const name of declaredIn(file)) {
      if (declared.has(name)) report(file, `${declared.get(name)} declares [${name}] too`)
      declared.set(name, file.path)
    }
  }
  for (const file of files) {
    for (const [, name] of file.text.matchAll(CITATION))
      if (!declared.has(name!)) report(file, `no file declares [${name}]`)
    for (const code of codesIn(file)) report(file, `${code}: a rule has a name, not a code`)
  }
  return violations
}
