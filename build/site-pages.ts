// Collects the pages of the site, by following the links from its home page and from docs/README.md.
// The documents are written to be read in the repository, so they also link to examples and their folders.
// Each of those gets a page, too, so that no link of the site leads nowhere.

import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join, posix } from 'node:path'

const PICTURE = /\.(png|svg)$/
const HOME = 'site/home.mdx'
const FOR_USERS = /^(site|docs)\/(?!adr\/|internals\/)/
const HIDDEN_SNIPPET = /^<!-- run=[\s\S]*?^-->\n/gm
const CODE_OR_LINK = /^```[\s\S]*?^```|\]\((?![a-z]+:)([^)#\s]+)/gm

/** Where a file or a folder of the repository is among the site's sources. */
function placeOf(path: string): string {
  if (path === HOME) return 'index.mdx'
  if (path === 'docs/README.md') return 'contents.md'
  const place = path.startsWith('docs/') ? path.slice('docs/'.length) : `source/${path}`
  return path.endsWith('.md') || PICTURE.test(path) ? place : `${place.replaceAll('.', '-')}.md`
}

function markdownOf(root: string, path: string): string {
  const file = join(root, path)
  if (statSync(file).isDirectory()) {
    const names = readdirSync(file).map((name) => `- \`${name}\`\n`)
    return `# ${path}\n\nThis folder of the repository contains:\n\n${names.join('')}`
  }
  const text = readFileSync(file, 'utf8')
  if (!/\.mdx?$/.test(path)) {
    const language = /\.(tsx?|json|ya?ml)$/.exec(path)?.[1] ?? 'text'
    return `# ${path}\n\n\`\`\`\`${language}\n${text}\`\`\`\`\n`
  }
  // The marks of test/snippets.ts mean nothing to readers, and Rspress has another use for `file=`.
  return text
    .replace(HIDDEN_SNIPPET, '')
    .replace(/^(```\w+) run=\S+/gm, '$1')
    .replace(/^(```\w+) file=(\S+)/gm, '$1 title="$2"')
}

/** The pages and pictures of the site, by their paths there. */
export function sitePages(root: string): ReadonlyMap<string, string | Uint8Array> {
  const pages = new Map<string, string | Uint8Array>()
  const reached = new Set([HOME, 'docs/README.md'])
  const follow = (from: string, link: string): string => {
    const linked = posix.join(posix.dirname(from), link, '.')
    const target = existsSync(join(root, linked, 'README.md')) ? `${linked}/README.md` : linked
    reached.add(target)
    return `./${posix.relative(posix.dirname(placeOf(from)), placeOf(target))}`
  }
  for (const path of reached) {
    if (PICTURE.test(path)) {
      pages.set(placeOf(path), readFileSync(join(root, path)))
      continue
    }
    const text = markdownOf(root, path).replace(CODE_OR_LINK, (code, link?: string) =>
      link === undefined ? code : `](${follow(path, link)}`,
    )
    pages.set(placeOf(path), FOR_USERS.test(path) ? text : `---\nsearch: false\n---\n\n${text}`)
  }
  return pages
}
