import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import t from 'tap'
import {
  countControlNodes,
  type MembersFile,
  type MembersPlan,
  planMembers,
  withMember,
} from '../src/decide/plan-members.ts'
import { highestTermOf } from '../src/host/highest-term.ts'
import { type MembersPaths, openMembers } from '../src/host/open-members.ts'

const founding = () => ({ group: 'ab'.repeat(16), term: 1 })
const pathsIn = (path: string): MembersPaths => {
  const paths = { path, raft: join(path, 'raft'), scheduler: join(path, 'scheduler') }
  mkdirSync(paths.scheduler)
  return paths
}
const openOn = (data: MembersPaths, count: number, group?: string) =>
  openMembers({ data, nodes: nodesOf(count), group, hasOthers: false })
const nodesOf = (count: number): string[] => Array.from({ length: count }, (_, index) => `node-${index + 1}`)

t.test('a host forgets its highest term only when it joins another group', async t => {
  const data = pathsIn(t.testdir())
  const fence = join(data.scheduler, 'fence.json')
  const [former, restored] = ['ab'.repeat(16), 'cd'.repeat(16)]
  openOn(data, 0, former)
  writeFileSync(fence, '{"term":9}')
  for (const group of [former, undefined]) openOn(data, 0, group)
  t.ok(existsSync(fence))
  openOn(data, 0, restored)
  t.notOk(existsSync(fence))
})

t.test('computes the number of control nodes', async t => {
  t.strictSame([1, 2, 3, 4, 5, 6, 9].map(countControlNodes), [1, 1, 3, 3, 5, 5, 5])
})

t.test('member ids are never reused, by another node or by a node that lost its log', async t => {
  const start = fc.record({ nodes: fc.constantFrom(1, 3, 5), wiped: fc.nat(), isRetired: fc.boolean() })
  await fc.assert(
    fc.property(fc.array(start, { minLength: 1, maxLength: 8 }), starts => {
      const owners = new Map<number, string>()
      const dead = new Set<number>()
      let file: MembersFile | undefined
      // As the group counts them.
      let nextId = 1
      for (const { nodes, wiped, isRetired } of starts) {
        const lost = file?.members[wiped % (file.members.length + 1)]?.id
        const facts = { founding, hasDirectory: (id: number) => id !== lost, hasOthers: false }
        const plan = planMembers(file, nodesOf(nodes), facts)
        if ('lost' in plan) {
          t.strictSame(plan.lost, [lost])
          continue
        }
        if (file !== undefined && lost !== undefined) dead.add(lost)
        nextId = Math.max(nextId, plan.file['next-id'])
        let grown = plan.file
        for (const { node, replaces } of plan.newcomers) {
          t.ok(replaces === 0 || replaces === lost)
          grown = withMember(grown, { id: nextId++, node, 'has-started': false })
        }
        const { members } = grown
        for (const { id, node } of members) {
          t.equal(owners.get(id) ?? node, node)
          t.notOk(dead.has(id))
          owners.set(id, node)
        }
        const wanted = members.filter(({ node }) => !plan.unwanted.includes(node))
        t.strictSame(wanted.map(({ node }) => node).sort(), nodesOf(nodes), 'each wanted node has one member')
        const kept = isRetired ? wanted : members
        for (const { id } of members) if (!kept.some(member => member.id === id)) dead.add(id)
        file = { ...grown, members: kept.map(member => ({ ...member, 'has-started': true })) }
      }
    }),
    { seed: 20_261_126, numRuns: 200 },
  )
})

t.test('a majority of lost logs is not replaced by empty ones', async t => {
  const none = { founding, hasDirectory: () => false, hasOthers: false }
  const { file } = planMembers(undefined, nodesOf(3), none) as MembersPlan
  const started = { ...file, members: file.members.map(member => ({ ...member, 'has-started': true })) }
  const lost = (ids: number[], hasOthers = false) =>
    planMembers(started, nodesOf(3), { founding, hasDirectory: id => !ids.includes(id), hasOthers })
  t.strictSame(lost([1, 3]), { lost: [1, 3] })
  const { newcomers, unwanted } = lost([2]) as MembersPlan
  t.strictSame({ newcomers, unwanted }, { newcomers: [{ node: 'node-2', replaces: 2 }], unwanted: [] })
  t.match(lost([1, 2, 3], true), { newcomers: { length: 3 } }, 'members on other hosts may have the majority')
  const restarted = planMembers(file, nodesOf(3), none) as MembersPlan
  t.strictSame([restarted.newcomers, restarted.file], [[], file], 'a start that died early')
  t.match(planMembers(started, ['node-2'], { ...none, hasDirectory: () => true }), { unwanted: ['node-1', 'node-3'] })
})

t.test('a member that left is removed, but its id stays reserved', async t => {
  const paths = pathsIn(t.testdir())
  const members = openOn(paths, 3)
  for (const { id } of members.file.members) {
    mkdirSync(members.directoryOf(id))
    writeFileSync(join(members.directoryOf(id), 'log'), 'x')
  }
  members.haveStarted()
  members.forget(3)
  t.notOk(existsSync(members.directoryOf(3)))
  const again = openOn(paths, 3)
  t.strictSame(
    again.file.members.map(({ id }) => id),
    [1, 2],
  )
  t.strictSame(again.newcomers, [{ node: 'node-3', replaces: 0 }])
  again.add(4, 'node-3')
  t.match(openOn(paths, 3).file, { 'next-id': 5, members: [{ id: 1 }, { id: 2 }, { id: 4 }] })
})

t.test('a host that joins belongs to the group that it joins, and to no other', async t => {
  const paths = pathsIn(t.testdir())
  const [one, other] = ['1a'.repeat(16), '2b'.repeat(16)]
  const joined = openOn(paths, 1, one)
  t.match(joined, { newcomers: [{ node: 'node-1', replaces: 0 }], file: { group: one } })
  t.strictSame(joined.file['first-members'], [])
  joined.add(4, 'node-1')
  t.throws(() => openOn(paths, 1, other), { code: 'WTR_WRONG_CLUSTER', message: /belongs to another cluster/ })
  joined.forget(4)
  const { group, members } = openOn(paths, 1, other).file
  t.strictSame({ group, members }, { group: other, members: [] }, 'one whose nodes have all left')
})

t.test('unreadable data stops the start, and the error says how to continue', async t => {
  const paths = pathsIn(t.testdir())
  const file = join(paths.path, 'members.json')
  for (const text of ['', '{}', '{"format":1}']) {
    writeFileSync(file, text)
    t.throws(() => openOn(paths, 1), {
      code: 'WTR_DATA_DIR',
      message: /members\.json is damaged: restore it/,
    })
    t.equal(readFileSync(file, 'utf8'), text)
  }
  rmSync(file)
  const members = openOn(paths, 1)
  members.haveStarted()
  t.throws(() => openOn(paths, 1), {
    code: 'WTR_DATA_DIR',
    message: /raft\/1 are missing or empty.*Restore them from a backup/,
  })
})

t.test('a recreated group starts in a term that the scheduler accepts', async t => {
  const paths = pathsIn(t.testdir())
  const fence = join(paths.scheduler, 'fence.json')
  writeFileSync(fence, '{"term":61}')
  t.equal(openOn(paths, 3).file['first-term'], 62)
  for (const term of ['', '-1', '1e3', '1.5', '9'.repeat(16), 'x']) {
    writeFileSync(fence, `{"term":${term}}`)
    t.throws(() => highestTermOf(paths.scheduler), { code: 'WTR_DATA_DIR', message: /fence\.json is damaged: write/ })
  }
})
