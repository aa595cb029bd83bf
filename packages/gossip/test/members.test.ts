import * as fc from 'fast-check'
import t from 'tap'
import { supersedes } from '../src/member.ts'
import { claim, Driven } from './support/member.ts'

t.test('M1 a higher incarnation wins, then the higher state rank', async t => {
  const ranks = ['alive', 'suspect', 'dead', 'left'] as const
  for (const [low, state] of ranks.entries()) {
    for (const [high, other] of ranks.entries()) {
      t.equal(
        supersedes({ state: other, incarnation: 5 }, { state, incarnation: 5 }),
        high > low,
        `${other} after ${state}`,
      )
      t.ok(supersedes({ state: other, incarnation: 6 }, { state, incarnation: 5 }))
      t.notOk(supersedes({ state: other, incarnation: 4 }, { state, incarnation: 5 }))
    }
  }
})

t.test('M2 the order and repetition of claims do not matter', async () => {
  const claims = fc.array(
    fc.record({
      id: fc.constantFrom('b', 'c'),
      state: fc.constantFrom('alive', 'suspect', 'dead', 'left'),
      incarnation: fc.integer({ min: 1, max: 3 }),
    }),
    { minLength: 1, maxLength: 12 },
  )
  const viewAfter = (list: readonly { id: string; state: string; incarnation: number }[]): string => {
    const driven = new Driven()
    // Introduce the members first, because an unknown member cannot be dead (M6).
    driven.hear(claim('b', 'alive', { incarnation: 1 }), claim('c', 'alive', { incarnation: 1 }))
    for (const { id, state, incarnation } of list) driven.hear(claim(id, state as 'alive', { incarnation }))
    const members = driven.gossip.members().map(({ id, state, incarnation }) => `${id} ${state} ${incarnation}`)
    return members.sort().join()
  }
  await fc.assert(
    fc.property(claims, fc.func(fc.integer()), (list, order) => {
      const others = [...list, ...list].sort((x, y) => order(x) - order(y))
      return viewAfter(list) === viewAfter(others)
    }),
    { seed: 4, numRuns: 300 },
  )
})

t.test('M3 a member refutes a false claim with a higher incarnation', async t => {
  const driven = new Driven()
  driven.hear(claim('a', 'suspect', { incarnation: 9 }))
  t.equal(driven.gossip.status().incarnation, 10, 'a claim about an earlier incarnation is ignored')
  driven.hear(claim('b'), claim('a', 'dead', { incarnation: 12 }))
  t.equal(driven.gossip.status().incarnation, 13)
  driven.pass(150)
  const told = driven.packets('gossip').flatMap(({ packet }) => packet.claims)
  t.match(
    told.find(({ id }) => id === 'a'),
    { state: 'alive', incarnation: 13 },
  )
})

t.test('M4 only a member itself raises its incarnation; a name conflict is reported', async t => {
  const driven = new Driven()
  driven.hear(claim('b'))
  driven.pass(3_000)
  t.equal(driven.gossip.members()[0]?.incarnation, 10, 'a suspect keeps its own')
  driven.hear(claim('a', 'alive', { address: 'elsewhere:1' }))
  t.equal(driven.gossip.status().incarnation, 11)
  t.match(driven.effects.at(-1), { kind: 'nameTaken', address: 'elsewhere:1' })
})

t.test('M5 M6 a death in a full exchange becomes a suspicion, and is ignored for an unknown member', async t => {
  const driven = new Driven()
  driven.hear(claim('b'), claim('c'))
  const claims = [claim('c', 'dead'), claim('x', 'dead'), claim('y', 'left')]
  driven.stream({ kind: 'sync', from: 'b', isReply: false, claims, digest: new Map() })
  t.equal(driven.stateOf('c'), 'suspect')
  t.equal(driven.stateOf('x'), undefined)
  t.equal(driven.stateOf('y'), undefined)
  driven.hear(claim('x', 'dead'))
  t.equal(driven.stateOf('x'), undefined, 'nor by packet')
})

t.test('M6 members beyond the limit are ignored', async t => {
  const driven = new Driven({ membersMax: 2 })
  driven.hear(claim('b'), claim('c'), claim('d'))
  t.equal(driven.gossip.members().length, 2)
})

t.test('M7 dead members and their rows are reaped after a timeout', async t => {
  const driven = new Driven({ reapAfterMs: 20_000 })
  driven.hear(claim('b'), claim('c', 'alive'), claim('c', 'dead'))
  driven.pass(15_000, driven.answerAll)
  t.equal(driven.stateOf('c'), 'dead')
  driven.pass(15_000, driven.answerAll)
  t.equal(driven.stateOf('c'), undefined)
  t.match(
    driven.effects.find(effect => effect.kind === 'member' && effect.state === 'reaped'),
    { id: 'c' },
  )
  t.equal(driven.stateOf('b'), 'alive')
})

t.test('M8 a leaving member announces its departure for a few rounds', async t => {
  const driven = new Driven()
  driven.hear(claim('b'), claim('c'))
  driven.pass(2_000, driven.answerAll)
  driven.gossip.leave(driven.nowMs)
  driven.pass(1_000)
  const told = driven.packets('gossip').flatMap(({ packet }) => packet.claims)
  t.match(told.at(-1), { id: 'a', state: 'left', incarnation: 10 })
  t.ok(driven.effects.some(({ kind }) => kind === 'hasLeft'))
  driven.hear(claim('a', 'suspect'))
  t.equal(driven.gossip.status().incarnation, 10, 'it objects to nothing any more')
})

t.test('M8 a member without peers announces no departure', async t => {
  const driven = new Driven()
  driven.gossip.leave(driven.nowMs)
  driven.pass(1_000)
  t.ok(driven.effects.some(({ kind }) => kind === 'hasLeft'))
})
