// How a peer departs. `leaving` and `left` are the two steps of a planned stop, which ends a boot. The peer's entry stays
// for as long as its store is a replica of any log. `remove` is an operator's command to decommission it.

import type { BootId } from '../ids.ts'
import { mayKeep } from '../placement/replicas.ts'
import { copiesFor, majority } from '../quorum.ts'
import { isGone, mayReturn, notMissed } from './access.ts'
import { keepsAnything, lowerCopies, stayingPeers } from './copies.ts'
import { forgetOldBoots, journalsOf } from './recover.ts'
import { followClasses } from './shards.ts'
import type { RegistryTable } from './state.ts'
import type { CommandOf, CommandResult, JournalEntry, PeerEntry, RejectReason } from './types.ts'

const done: CommandResult = { ok: true }
const reject = (why: RejectReason, detail: string): CommandResult => ({ ok: false, why, detail })

/** The end of this boot is planned [only-crashes-count]. */
export function stopping(table: RegistryTable, key: BootId, finished?: true): CommandResult {
  const boot = table.boots.get(key)
  if (boot !== undefined && boot.status !== 'dead')
    table.boots.set(key, { ...boot, planned: true, ...(finished && { finished }) })
  return done
}

export function leaving(table: RegistryTable, { peer, boot }: CommandOf<'leaving'>): CommandResult {
  const entry = table.peers.get(peer)
  if (entry?.boot !== boot) return reject('boot-dead', 'not the admitted boot of this peer')
  table.peers.set(peer, { ...entry, leaving: true })
  stopping(table, boot)
  for (const shard of table.shards.values())
    if (shard.owner === boot && shard.status.kind === 'running')
      table.shards.set(shard.key, { ...shard, status: { kind: 'moving' } })
  return done
}

/** The head also issues this for an absent peer, once its replicas are replaced. */
export function left(table: RegistryTable, { peer, boot }: CommandOf<'left'>): CommandResult {
  const entry = table.peers.get(peer)
  if (entry?.boot !== boot) return reject('boot-dead', 'not the admitted boot of this peer')
  if (!entry.leaving) return reject('not-leaving', 'it may still be made an owner') // [commit-before-departure]
  for (const shard of table.shards.values())
    if (shard.owner === boot) return reject('not-owner', `${shard.key} is still hosted here`)
  if (journalsOf(table, boot).some(({ status }) => status.kind === 'open'))
    return reject('journal-in-use', 'a journal of this boot is still open')
  if (!isGone(table, boot)) table.boots.set(boot, { boot, store: entry.store, status: 'dead', planned: true })
  table.issued.delete(boot)
  forgetOldBoots(table, boot)
  followClasses(table)
  if (!keepsAnything(table, entry.store)) forget(table, entry)
  return done
}

function forget(table: RegistryTable, entry: PeerEntry): void {
  table.peers.delete(entry.peer)
  mayReturn(table, entry)
  // The store is no replica any more, so an older copy of it is harmless and need not be detected.
  for (const old of table.boots.values())
    if (old.store === entry.store) table.boots.set(old.boot, { ...old, store: null })
}

export function remove(table: RegistryTable, { peer }: CommandOf<'remove'>): CommandResult {
  const entry = table.peers.get(peer)
  if (entry === undefined) return notMissed(table, peer)
  const refusal = whyIrreplaceable(table, entry)
  if (refusal !== undefined) return reject('no-replicas', refusal)
  table.peers.set(peer, { ...entry, removed: true })
  lowerCopies(table)
  return done
}

/** Refuses a removal that would replace a running replica by absent peers, and so cost a log its majority. */
function whyIrreplaceable(table: RegistryTable, { peer, boot, name }: PeerEntry): string | undefined {
  const others = stayingPeers(table).filter((each) => each.peer !== peer)
  const copies = Math.min(table.copies, copiesFor(others.length))
  const registry: Pick<JournalEntry, 'replicas' | 'class'> = {
    replicas: table.replicas,
    class: { replicas: copies },
  }
  for (const log of [registry, ...table.journals.values()]) {
    if (!log.replicas.some((each) => each.peer === peer)) continue
    const allowed = others.filter((each) => mayKeep(each, log.class))
    const absent = allowed.filter((each) => isGone(table, each.boot)).map((each) => each.name)
    const running = allowed.length - absent.length
    if (running === 0)
      return `no running peer may take over all replicas on ${name}. Start one first, with the labels that their classes ask for`
    if (!isGone(table, boot) && running < majority(Math.min(log.class.replicas, copies, allowed.length)))
      return `without ${name}, some logs would lack a majority of their replicas. Start or remove ${absent.join(', ')} first`
  }
  return undefined
}
