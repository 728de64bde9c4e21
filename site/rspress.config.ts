// `npm run site` builds the documents into site/dist/html, which any web server can serve. The search runs in the browser.

import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { defineConfig } from '@rspress/core'
import { contentsOf } from '../build/contents.ts'
import { sitePages } from '../build/site-pages.ts'

const ROOT = dirname(import.meta.dirname)
const PAGES = join(ROOT, 'site/dist/pages')

rmSync(PAGES, { recursive: true, force: true })
for (const [path, content] of sitePages(ROOT)) {
  mkdirSync(dirname(join(PAGES, path)), { recursive: true })
  writeFileSync(join(PAGES, path), content)
}
mkdirSync(join(PAGES, 'public'))
copyFileSync(join(ROOT, 'site/mark.svg'), join(PAGES, 'public/mark.svg'))

const { summary, sections } = contentsOf(readFileSync(join(ROOT, 'docs/README.md'), 'utf8'))

export default defineConfig({
  root: PAGES,
  outDir: 'dist/html',
  title: 'actor-mesh',
  description: summary,
  logo: '/mark.svg',
  logoText: 'actor-mesh',
  icon: '/mark.svg',
  globalStyles: join(ROOT, 'site/style.css'),
  themeConfig: {
    llmsUI: false, // Its menu leads to the sites of chat assistants.
    nav: [
      { text: 'Guide', link: '/contents', activeMatch: '^/(contents|guide/)' },
      { text: 'Run it', link: '/operating/production', activeMatch: '^/operating/' },
      { text: 'Reference', link: '/reference/options-and-errors', activeMatch: '^/reference/' },
    ],
    sidebar: {
      '/': sections.map(({ title, pages }) => ({
        text: title,
        items: pages.map((page) => ({ text: page.title, link: `/${page.path.replace(/\.md$/, '')}` })),
      })),
    },
  },
})
