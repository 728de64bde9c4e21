import { expect, test } from 'vitest'
import type { MemberStatus } from '../node/api/admin.ts'
import {
  FAKE_ACTORS,
  FAKE_MEMBERS,
  FAKE_STATUS,
  groupOfOne,
} from '../node/ops/control/test-support/fake-node.ts'
import type { PeerSnapshot } from './ipc.ts'
import { dumpView, headIn, hostIn, isSettled, isWhole, type PeerView, survivesHeadAndOther } from './view.ts'

const GROUPS = FAKE_ACTORS.map(groupOfOne)

const members = (
  ids: readonly string[],
  liveness: MemberStatus['liveness'] = 'alive',
): readonly MemberStatus[] => ids.map((peerId) => ({ ...FAKE_MEMBERS[0]!, peerId, liveness, keep: true }))

const seen = (ids: readonly string[], head = 'A'): PeerSnapshot => ({
  status: { ...FAKE_STATUS, head: { peerId: head, name: head } },
  members: members(ids),
  groups: [],
  reports: [],
})
const view = (peerId: string, snapshot: PeerSnapshot | undefined, process = 'running'): PeerView => ({
  number: 0,
  peerId,
  process,
  seen: snapshot,
})

test('settled: the running peers see exactly each other and name one of them head', () => {
  const both = [view('A', seen(['A', 'B'])), view('B', seen(['B', 'A']))]
  expect(isSettled(both)).toBe(true)
  expect(isSettled([...both, view('C', undefined, 'SIGKILL')])).toBe(true)
  expect(isSettled([...both, view('C', undefined)])).toBe(false) // runs, but does not answer
  expect(isSettled([view('A', seen(['A', 'B', 'C'])), view('B', seen(['A', 'B']))])).toBe(false)
  expect(isSettled([view('A', seen(['A', 'B'], 'A')), view('B', seen(['A', 'B'], 'B'))])).toBe(false)
  expect(isSettled([view('A', seen(['A', 'B'], 'Z')), view('B', seen(['A', 'B'], 'Z'))])).toBe(false)
  expect(isSettled([])).toBe(false)
})

test('not settled: a peer does not know yet that the others have replaced it', () => {
  const report = { boot: FAKE_STATUS.boot } as PeerSnapshot['reports'][number]
  const head = { ...seen(['A', 'B']), reports: [report] }
  const renewed = (snapshot: PeerSnapshot) => ({ ...snapshot, status: { ...snapshot.status, boot: 'new' } })
  expect(isSettled([view('A', renewed(head)), view('B', seen(['A', 'B']))])).toBe(false)
  expect(isSettled([view('A', renewed(head)), view('B', renewed(seen(['A', 'B'])))])).toBe(true)
  // The report of a rescue names the rescuer, whose boot continues.
  expect(isSettled([view('A', { ...seen(['A']), reports: [{ ...report, kind: 'rescue' }] })])).toBe(true)
})

test('whole: every actor runs on a live peer and has its replicas on live peers', () => {
  const peer = (peerId: string) => ({ peerId, name: peerId })
  const actor = { ...GROUPS[0]!, peer: peer('A'), replicas: ['A', 'B', 'C'].map(peer) }
  const whole: PeerSnapshot = { ...seen(['A', 'B', 'C']), groups: [actor] }
  expect(isWhole(whole)).toBe(true)
  expect(isWhole({ ...whole, members: members(['A', 'B']) })).toBe(false)
  expect(isWhole({ ...whole, groups: [{ ...actor, replicas: actor.replicas.slice(1) }] })).toBe(false)
  expect(isWhole({ ...whole, groups: [{ ...actor, status: 'waiting', peer: null }] })).toBe(false)
  expect(isWhole({ ...whole, groups: [{ ...actor, status: 'stopped', peer: null, replicas: [] }] })).toBe(
    true,
  )
  expect(isWhole({ ...whole, status: { ...whole.status, registrySafe: false } })).toBe(false)
  expect(isWhole({ ...whole, status: { ...whole.status, unsoundCopies: ['B is behind'] } })).toBe(false)
})

test('whole: as many copies as are asked for, or as there are live peers that keep', () => {
  const peer = (peerId: string) => ({ peerId, name: peerId })
  const withCopies = (replicas: readonly string[], replicasWanted: number): PeerSnapshot => ({
    ...seen(['A', 'B', 'C']),
    groups: [{ ...GROUPS[0]!, peer: peer('A'), replicas: replicas.map(peer), replicasWanted }],
  })
  expect(isWhole(withCopies(['A'], 1))).toBe(true)
  expect(isWhole(withCopies(['A'], 3))).toBe(false)
  expect(isWhole(withCopies(['A', 'B', 'C'], 5))).toBe(true)
  const two = withCopies(['A', 'B'], 3)
  expect(isWhole(two)).toBe(false)
  expect(isWhole({ ...two, members: two.members.map((each, i) => ({ ...each, keep: i < 2 })) })).toBe(true)
})

const FIVE = ['A', 'B', 'C', 'D', 'E']

test('five replicas are not enough to lose the head, until all know the lowest ID as head', () => {
  const knownTo = (ids: readonly string[], elected = 'A') =>
    FIVE.map((id, number) => {
      const { status, ...rest } = seen(FIVE, elected)
      const head = ids.includes(id) ? status.head : null
      return { ...view(id, { ...rest, status: { ...status, registryReplicas: 5, head } }), number }
    })
  expect([headIn(knownTo(['A'])), survivesHeadAndOther(knownTo(['A']))]).toEqual([undefined, false])
  expect([headIn(knownTo(FIVE)), survivesHeadAndOther(knownTo(FIVE))]).toEqual([0, true])
  expect([headIn(knownTo(FIVE, 'C')), survivesHeadAndOther(knownTo(FIVE, 'C'))]).toEqual([2, false])
})

test('a host is the peer that a majority names, as long as its process exists', () => {
  const { type, name } = FAKE_ACTORS[0]!
  const hostBy = (votes: readonly (string | null)[], process: string) => {
    const others = votes.map((vote, n) => {
      const groups = [{ ...GROUPS[0]!, peer: vote === null ? null : { peerId: vote, name: vote } }]
      return { ...view(FIVE[n + 1]!, { ...seen(FIVE), groups }), number: n + 1 }
    })
    return hostIn([view('A', undefined, process), ...others], type, name)
  }
  expect(hostBy(['A', 'A', null], 'frozen')).toBe(0)
  expect(hostBy(['A', 'A', 'A'], 'SIGKILL')).toBeUndefined()
  expect(hostBy(['A', null, null], 'running')).toBeUndefined()
  expect(hostBy(['A', 'A', 'B', 'B'], 'running')).toBeUndefined()
  expect(hostBy(['A', 'B', 'B'], 'SIGKILL')).toBe(1)
})

test('a dump shows what a peer sees, or why it sees nothing', () => {
  expect(dumpView(view('peerAAAAAA', undefined, 'SIGKILL'))).toBe('peer 0 (AAAAAA): SIGKILL')
  expect(dumpView(view('peerAAAAAA', undefined))).toContain('does not answer')
  const text = dumpView(view('peerAAAAAA', { ...seen(['peerAAAAAA']), groups: GROUPS }))
  expect(text).toContain('members AAAAAA:alive*')
  expect(text).toContain('running@eerTwo×1 stopped@nobody×1')
})
