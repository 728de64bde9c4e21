// Makes docs/reference/stored-data.md from the table of stored kinds.

import type { Action, Fates } from '../node/kernel/type/stored-kind.ts'
import { STORED_KINDS } from '../node/stored-kinds.ts'
import { page, table } from './markdown.ts'

export const STORED_PATH = 'docs/reference/stored-data.md'

/** The part of the page about one action. `fates` has the words for each fate that the action knows, in the order of the rows. */
interface Chapter<Of extends Action> {
  readonly title: string
  readonly about: string
  readonly fates: Readonly<Record<Fates[Of], string>>
}

const CHAPTERS: { readonly [Of in Action]: Chapter<Of> } = {
  crash: {
    title: 'A crash',
    about:
      'The host of the actor dies, and [another peer takes over](../guide/how-it-works.md#when-a-machine-dies).',
    fates: { kept: 'goes on' },
  },
  version: {
    title: 'A raised version',
    about:
      'The class has a function in [`migrateWork`](../guide/state.md#stored-work-of-other-versions). Without an entry there, the work waits, and `mesh status` says why.',
    fates: { converted: 'is converted', fails: 'fails whoever needs it', kept: 'stays as it is' },
  },
  rollback: {
    title: 'A rollback',
    about:
      'You [roll back](../operating/upgrades.md#roll-back) to a lower `version`. The notes on a raised version hold here too, for the entry that the older class has under the newer version.',
    fates: { converted: 'is converted', fails: 'fails whoever needs it', kept: 'stays as it is' },
  },
  removedClass: {
    title: 'A removed class',
    about: 'No host has the class. Nothing is deleted until you run `mesh actors delete --all <type>`.',
    fates: { waits: 'waits for the class to return', closed: 'is closed', kept: 'stays' },
  },
  placementKey: {
    title: 'A changed placement key',
    about:
      'The class gets another [`placementKey`](../guide/placement.md#placement-keys), so its actors change their shards.',
    fates: { kept: 'goes on' },
  },
  deletion: {
    title: 'A deletion',
    about: 'The actor is [deleted](../guide/lifecycle.md#restarting-and-deleting).',
    fates: {
      delivered: 'is delivered first',
      waits: 'holds the deletion up',
      'dead letter': 'leaves a dead letter without arguments',
      closed: 'is closed',
      dropped: 'goes with the actor',
      kept: 'stays',
    },
  },
  erasure: {
    title: 'An erasure',
    about: 'You run [`mesh actors erase`](../operating/erasing.md), while the actor lives.',
    fates: { fails: 'is removed', kept: 'stays' },
  },
  restore: {
    title: 'The restore of an actor',
    about: 'The actor [gets an earlier state](../guide/history.md).',
    fates: {
      restored: 'goes back too',
      fails: 'ends with an error',
      closed: 'is closed',
      kept: 'stays as it is now',
    },
  },
  restoreDeleted: {
    title: 'The restore of a deleted actor',
    about: 'A [restore](../guide/history.md#going-back-to-a-time) brings the actor back.',
    fates: {
      restored: 'comes back',
      'dead letter': 'comes back as a dead letter',
      closed: 'comes back closed, and gets its `onDisconnect`',
      dropped: 'does not come back',
      kept: 'stays as the deletion has left it',
    },
  },
  backup: {
    title: 'The restore of a mesh',
    about:
      'A backup has every kind. But the restored mesh [is paused](../operating/backup.md#a-restored-mesh-is-paused).',
    fates: { waits: 'waits for `mesh resume`', closed: 'is closed', kept: 'is there at once' },
  },
  export: {
    title: 'An export',
    about: "You run `mesh export` for the actor's type, and `mesh import` in another mesh.",
    fates: {
      exported: 'comes along',
      counted: 'is left behind, and the export counts it',
      'left out': 'is left behind',
    },
  },
  check: {
    title: 'The check of a release',
    about:
      '[`mesh check`](../operating/upgrades.md#try-before-you-deploy) looks for missing classes and methods, and converts the values.',
    fates: { checked: 'is checked', 'not checked': 'is not checked' },
  },
  upgrade: {
    title: 'An upgrade of actor-mesh',
    about:
      'You [roll out a newer release of the package](../operating/upgrades.md#upgrading-actor-mesh-itself).',
    fates: { kept: 'goes on' },
  },
}

function chapterOf(action: Action): readonly string[] {
  const { title, about, fates } = CHAPTERS[action]
  const rows = Object.entries(fates).flatMap(([fate, words]): [string, string][] => {
    const nouns = STORED_KINDS.filter(({ on }) => on[action] === fate).map(({ noun }) => noun)
    return nouns.length === 0 ? [] : [[words, nouns.join(', ')]]
  })
  const notes = STORED_KINDS.flatMap(({ noun, notes }) =>
    notes[action] ? `- **${noun[0]!.toUpperCase()}${noun.slice(1)}.** ${notes[action]}` : [],
  )
  const body =
    rows.length === 1 ? [`${about} Every kind ${rows[0]![0]}.`] : [about, table(['fate', 'kinds'], rows)]
  return [`## ${title}`, ...body, ...(notes.length > 0 ? [notes.join('\n')] : [])]
}

export const storedText = (): string =>
  page([
    '# Stored data',
    'Beside its state, an actor has alarms, sends and more. This page says what becomes of each kind when you deploy, delete or restore. `npm run build` writes it from the code.',
    table(
      ['kind', 'holds'],
      STORED_KINDS.map(({ noun, holds }) => [noun, holds]),
    ),
    ...(Object.keys(CHAPTERS) as Action[]).flatMap(chapterOf),
  ])
