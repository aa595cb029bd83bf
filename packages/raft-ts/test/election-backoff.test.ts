import { createPrng } from '@waiter/base'
import t from 'tap'
import type { RaftOptions } from '../src/index.ts'
import { TestCluster } from './support/cluster.ts'

const PLAIN = { electionTicks: 3 }
const LONG_TERM_TICKS = 150
const BACKING_OFF = { ...PLAIN, electionBackoff: { electionTicksMax: 12, longTermTicks: LONG_TERM_TICKS } }
const IDS = [1, 2, 3]

function open(options: Partial<RaftOptions>, seed = 1): TestCluster {
  const cluster = new TestCluster(IDS.length, { ...options, random: createPrng(seed) })
  cluster.elect(1)
  return cluster
}

/** Lets time pass. A paused process neither ticks nor sends, and what it is sent is lost. */
function run(cluster: TestCluster, ticks: number, ...paused: number[]): void {
  cluster.isolate(...paused)
  for (let tick = 0; tick < ticks; tick++) for (const id of IDS) if (!paused.includes(id)) cluster.tick(id)
  cluster.heal()
}

const termOf = (cluster: TestCluster): number => Math.max(...IDS.map(id => cluster.node(id).status.hardState.term))
const leaderOf = (cluster: TestCluster): number =>
  cluster.leaders.find(id => cluster.node(id).status.hardState.term === termOf(cluster)) ?? 0

/** Pauses the leader until another one is elected, and returns how many ticks that took. */
function replaceLeader(cluster: TestCluster): number {
  run(cluster, 2)
  const leader = leaderOf(cluster)
  let ticks = 0
  for (; ticks < 1_000 && [0, leader].includes(leaderOf(cluster)); ticks++) run(cluster, 1, leader)
  run(cluster, 2)
  return ticks
}

/** Every three seconds, at 200 ms a tick, the leader gets no CPU for up to two seconds. This lasts a minute. */
function countElectionsOnFullHost(options: Partial<RaftOptions>, seed: number): number {
  const cluster = open(options, seed)
  const random = createPrng(seed)
  for (let round = 0; round < 20; round++) {
    const pauseTicks = 5 + random.below(6)
    run(cluster, 15 - pauseTicks)
    run(cluster, pauseTicks, leaderOf(cluster))
  }
  return termOf(cluster) - 1
}

t.test('E12 leaders that pause again and again cause a few elections instead of one for each pause', async t => {
  const seeds = Array.from({ length: 20 }, (_, at) => at + 1)
  const plain = seeds.map(seed => countElectionsOnFullHost(PLAIN, seed))
  const backingOff = seeds.map(seed => countElectionsOnFullHost(BACKING_OFF, seed))
  t.ok(Math.min(...plain) >= 15, `without back-off: ${plain}`)
  t.ok(Math.max(...backingOff) <= 4, `with back-off: ${backingOff}`)
})

t.test('E12 the timeout doubles up to its limit, and is normal again after a long term', async t => {
  const cluster = open(BACKING_OFF)
  const expect = (least: number): void => {
    const drawn = IDS.map(id => cluster.node(id).status.randomizedElectionTicks)
    t.ok(
      drawn.every(ticks => ticks >= least && ticks < 2 * least),
      `${drawn} from ${least}`,
    )
  }
  for (const least of [6, 12, 12]) {
    replaceLeader(cluster)
    expect(least)
  }
  run(cluster, LONG_TERM_TICKS)
  expect(3)
  replaceLeader(cluster)
  expect(3)
})

t.test('E12 a leader that has exited is replaced without a tick, and its exit ends the back-off', async t => {
  const cluster = open(BACKING_OFF)
  replaceLeader(cluster)
  replaceLeader(cluster)
  const leader = leaderOf(cluster)
  const others = IDS.filter(id => id !== leader)
  cluster.isolate(leader)
  for (const id of others) cluster.node(id).raw.reportGone(leader)
  cluster.settle()
  t.equal(leaderOf(cluster), others[0])
  t.ok(others.every(id => cluster.node(id).status.randomizedElectionTicks < 6))
})

t.test('E12 a transfer of leadership causes no back-off', async t => {
  const cluster = open(BACKING_OFF)
  for (const heir of [2, 3, 1]) {
    run(cluster, 2)
    cluster.node(leaderOf(cluster)).raw.transferLeader(heir)
    cluster.settle()
    t.equal(leaderOf(cluster), heir)
  }
  t.ok(IDS.every(id => cluster.node(id).status.randomizedElectionTicks < 6))
})

t.test('E13 a leader that is costly to replace may pause longer, up to the limit, unless it has exited', async t => {
  let extra = 1_000
  const patient = { ...PLAIN, electionBackoff: { ...BACKING_OFF.electionBackoff, extraTicks: () => extra } }
  for (let seed = 1; seed <= 20; seed++) t.equal(countElectionsOnFullHost(patient, seed), 0)
  const cluster = open(patient)
  const drawn = (): number => Math.max(...IDS.map(id => cluster.node(id).status.randomizedElectionTicks))
  run(cluster, LONG_TERM_TICKS)
  t.ok(drawn() >= 12 && drawn() < 24)
  cluster.isolate(1)
  for (const id of [2, 3]) cluster.node(id).raw.reportGone(1)
  cluster.settle()
  t.equal(leaderOf(cluster), 2)
  cluster.heal()
  extra = 0
  run(cluster, 2 * LONG_TERM_TICKS)
  t.ok(drawn() < 6)
})

t.test('E12 a back-off below the normal timeout, or together with leases, is refused', async t => {
  for (const wrong of [
    { electionBackoff: { electionTicksMax: 2, longTermTicks: 10 } },
    { electionBackoff: { electionTicksMax: 12, longTermTicks: 0.5 } },
    { readOnly: 'leaseBased' as const },
  ])
    t.throws(() => open({ ...BACKING_OFF, ...wrong }), { code: 'RAFT_BAD_OPTIONS' })
})

const SILENCE_TICKS = 8
const PATIENT = { ...PLAIN, silenceTicks: SILENCE_TICKS }

t.test('E16 a pause of the leader, or of all followers, that is shorter than silenceTicks changes nothing', async t => {
  for (let seed = 1; seed <= 20; seed++)
    for (const paused of [[1], [2, 3]]) {
      const cluster = open(PATIENT, seed)
      for (let round = 0; round < 10; round++) {
        run(cluster, 2)
        run(cluster, SILENCE_TICKS - 2, ...paused)
      }
      t.strictSame([termOf(cluster), leaderOf(cluster)], [1, 1])
    }
})

t.test('E16 the random part of the wait does not grow, and a leader without a majority steps down', async t => {
  for (let seed = 1; seed <= 20; seed++) {
    const cluster = open(PATIENT, seed)
    const ticks = replaceLeader(cluster)
    t.ok(ticks >= SILENCE_TICKS - 1 && ticks < SILENCE_TICKS + PLAIN.electionTicks, `replaced after ${ticks} ticks`)
    const leader = leaderOf(cluster)
    run(cluster, 2 * SILENCE_TICKS, ...IDS.filter(id => id !== leader))
    t.strictSame(cluster.leaders, [])
  }
})

t.test('E16 a leader that has exited is replaced without a tick, and a node without one campaigns after T', async t => {
  const cluster = open(PATIENT)
  cluster.isolate(1)
  for (const id of [2, 3]) cluster.node(id).raw.reportGone(1)
  cluster.settle()
  t.equal(leaderOf(cluster), 2)
  const leaderless = new TestCluster(IDS.length, { ...PATIENT, random: createPrng(1) })
  run(leaderless, 2 * PLAIN.electionTicks - 1)
  t.not(leaderOf(leaderless), 0)
})

t.test('E16 a silence that is no whole number, or together with leases, is refused', async t => {
  for (const wrong of [{ silenceTicks: -1 }, { silenceTicks: Number.NaN }, { readOnly: 'leaseBased' as const }])
    t.throws(() => open({ ...PATIENT, ...wrong }), { code: 'RAFT_BAD_OPTIONS' })
})
