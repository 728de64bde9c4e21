// docs/README.md is the one list of the users' documents. The site's sidebar and llms.txt are both made from it.

export interface Contents {
  readonly summary: string
  readonly sections: readonly {
    readonly title: string
    /** A `path` is relative to docs/. */
    readonly pages: readonly { readonly title: string; readonly path: string; readonly about: string }[]
  }[]
}

export function contentsOf(markdown: string): Contents {
  const [head = '', ...sections] = markdown.replaceAll('\r\n', '\n').split(/^## /m)
  return {
    summary: head.split('\n\n')[1] ?? '',
    sections: sections.map((section) => ({
      title: section.slice(0, section.indexOf('\n')),
      pages: [...section.matchAll(/^- \[(.+?)\]\((.+?)\)(?:: (.*))?$/gm)].map(
        ([, title = '', path = '', about = '']) => ({ title, path, about }),
      ),
    })),
  }
}

/** Tells a coding assistant which document to read, in the format of https://llmstxt.org. */
export function llmsText({ summary, sections }: Contents): string {
  const lists = sections.flatMap(({ title, pages }) => [
    `## ${title}`,
    pages.map((page) => `- [${page.title}](docs/${page.path})${page.about && `: ${page.about}`}`).join('\n'),
  ])
  const advice =
    'The links are relative to this file. Read "How it works" and "How to choose your actors" before you design an app.'
  return `${['# actor-mesh', `> ${summary}`, advice, ...lists].join('\n\n')}\n`
}
