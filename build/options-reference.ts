// Makes docs/reference/options-and-errors.md: options and events from their docstrings, codes from their catalogues, and
// limits from their constants.

import { defaultMeshSettings } from '../mesh/settings.ts'
import { WARNINGS } from '../mesh/warning-codes.ts'
import { ERRORS } from '../node/api/errors.ts'
import type { Docstrings, Member } from './docstrings.ts'
import { count, LIMITS } from './limits.ts'
import { code, page, table, withLinks } from './markdown.ts'

export const OPTIONS_PATH = 'docs/reference/options-and-errors.md'

const SECTIONS = 'Node Settings Class Method Call Gateway Client Events Errors Warnings Limits'.split(' ')

export function optionsText(docstrings: Docstrings): string {
  /** `nested`: the options whose own members get rows, too. */
  const options = (file: string, name: string, nested: readonly string[] = []): string =>
    table(
      ['option', 'meaning'],
      flattened(docstrings.membersOf(file, name), nested).map(({ name, docstring }) => [
        code(name),
        withLinks(docstring),
      ]),
    )
  return page([
    '# Options and errors',
    'Tables for looking things up, which `npm run build` writes from the code. [The API](api.md) has the exact types, and the members of actors, references and nodes.',
    SECTIONS.map((title) => `[${title}](#${title.toLowerCase()})`).join(' · '),

    '## Node',
    'The options of `createNode`. Only `dataDir` is required.',
    options('node/api/node.ts', 'NodeOptions', ['archive']),

    '## Settings',
    'The option `settings` of a node. No setting affects safety.',
    settingTable(docstrings.membersOf('node/api/node.ts', 'NodeSettings')),

    '## Class',
    'A class sets them for all its actors: `static readonly options = { idleMs: 5000 }`. A subclass inherits each option that it does not set.',
    options('node/api/actor-options.ts', 'ActorOptions', ['replicas', 'isolation', 'retry']),

    '## Method',
    'The entries of the class option `methods`. A method without an entry is an ordinary write.',
    options('node/api/actor-options.ts', 'MethodOptions'),

    '## Call',
    'A reference takes them in `with`: `cart.with({ timeoutMs: 5000 }).add(item)`.',
    options('node/api/call-options.ts', 'CallOptions'),

    '## Gateway',
    'The options of `defineGateway` and `createGateway`. `limits` hold for one gateway, and `budget` for one user at one gateway.',
    options('node/web/http/options.ts', 'GatewayOptions', ['limits', 'budget']),
    'Of `expose`:',
    options('node/web/http/expose.ts', 'ExposeOptions'),
    'Of `exposeIndex`:',
    options('node/web/http/expose.ts', 'ExposeIndexOptions'),

    '## Client',
    'The options of `createClient`:',
    options('node/web/client/types.ts', 'ClientOptions'),
    "Of a client's call:",
    options('node/web/client/types.ts', 'ClientCallOptions'),

    '## Events',
    'Listen with `node.on(event, listener)`. If a listener throws, the log reports that, and the node continues.',
    eventTable(docstrings.membersOf('node/api/node.ts', 'NodeEvents')),

    '## Errors',
    "The mesh throws a [`MeshError`](api.md#mesherror) with one of these codes, which never change. What a method throws arrives as an [`ActorError`](api.md#actorerror). Throw a [`PublicError`](api.md#publicerror) for a gateway's clients.",
    "The error of a call has `executed`: `'no'` if the call has not changed the state and never will, `'unknown'` if it may have. The table has the usual value, and the HTTP status that a gateway's clients get.",
    table(
      ['code', '`executed`', 'HTTP', 'when'],
      Object.entries(ERRORS).map(([name, { when, executed = '', http }]) => [
        code(name),
        executed,
        String(http?.[0] ?? 500),
        when,
      ]),
    ),

    '## Warnings',
    'The codes of the event `warning`. A problem that persists is also in `mesh status` and `admin.status().warnings` for as long as it lasts. Its event comes once, and again when the problem has been over for ten seconds.',
    table(
      ['code', 'when'],
      Object.entries(WARNINGS).map(([name, when]) => [code(name), when]),
    ),

    '## Limits',
    'Only the shares of memory follow an option, [`memoryBytes`](../operating/production.md). A gateway has [further limits](#gateway).',
    table(['what', 'limit'], Object.entries(LIMITS)),
  ])
}

const flattened = (members: readonly Member[], nested: readonly string[]): readonly Member[] =>
  members.flatMap((member) => {
    const inner = nested.includes(member.name) ? member.members() : []
    return [member, ...inner.map((each) => ({ ...each, name: `${member.name}.${each.name}` }))]
  })

function settingTable(settings: readonly Member[]): string {
  const { membership, ...others } = defaultMeshSettings
  const defaults = new Map([
    ...Object.entries(others),
    ...Object.entries(membership).map(([name, value]) => [`membership.${name}`, value] as const),
  ])
  return table(
    ['setting', 'default', 'meaning'],
    flattened(settings, ['membership']).map(({ name, docstring }) => [
      code(name),
      defaults.has(name) ? count(defaults.get(name)!) : '',
      withLinks(docstring),
    ]),
  )
}

const eventTable = (events: readonly Member[]): string =>
  table(
    ['event', 'detail', 'when'],
    events.map(({ name, docstring, members }) => [
      code(name),
      members()
        .map((field) => code(field.name))
        .join(', '),
      withLinks(docstring),
    ]),
  )
