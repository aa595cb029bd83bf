/** Servers whose workers show neither in their commands nor in their health checks, and dependencies that look like them. */
import t from 'tap'
import { NONE } from './observations.ts'
import { run, runThrice, type Sketch, within } from './world.ts'

const SEEDS = [1, 2, 3, 4, 5, 6]

const meanShare = (runs: ReturnType<typeof run>[], from: number): number =>
  runs.reduce((sum, { share }) => sum + share(from), 0) / runs.length

function pooled(pool: number, page: object, load: Sketch['load'], more: Partial<Sketch> = {}): Sketch {
  const routes = [{ name: 'page', path: '/page', usesPool: true, ...page }]
  return { application: { pool, startWaitSeconds: 1 }, routes, load, ...more }
}

t.test('H20 a steady load settles at the counted level', async t => {
  const load = [
    { seconds: 15, rate: 0.2 },
    { seconds: 150, rate: 1 },
  ]
  for (const { during, waits } of runThrice(pooled(4, { rate: 14, waitSeconds: 0.8 }, load))) {
    t.strictSame([...new Set(during(30, 165).map(({ level }) => level))], [4])
    within(t, waits(45).filter(seconds => seconds > 1.5).length / waits(45).length, [0, 0.01], 'slow requests')
  }
})

t.test('H20 the count of one burst serves the next, after a sleep', async t => {
  const page = { waves: { count: 16, everySeconds: 200 }, fromSeconds: 10, waitSeconds: 1, spread: 0.1 }
  const { at, share } = run(pooled(2, page, [{ seconds: 220, rate: 1 }]))
  t.strictSame([at(205).requested, at(205).level, share(200)], [0, 2, 1])
})

t.test('H21 long requests get instances before their clients are lost, and no limit', async t => {
  for (const [name, pool, page] of [
    ['a model server', 24, { rate: 8, waitSeconds: 8, spread: 0.3 }],
    ['a renderer', 1, { rate: 1, waitSeconds: 5, spread: 0.2 }],
  ] as const) {
    const { share, during } = run(
      pooled(pool, page, [
        { seconds: 40, rate: 0.25 },
        { seconds: 120, rate: 1 },
      ]),
    )
    within(t, share(80), [0.95, 1], name)
    t.strictSame([...new Set(during(80, 160).map(({ limit }) => limit))], [NONE], name)
  }
})

t.test('H21 a few clients with long requests stay on one instance', async t => {
  const routes = [{ name: 'reports', path: '/reports', clients: 6, waitSeconds: 4, spread: 0.3 }]
  t.equal(run({ routes, load: [{ seconds: 90, rate: 1 }] }).instancesMax, 1)
})

t.test('H20 a queue for the connections of a database is no level, and gives the limit', async t => {
  const query = { path: '/search', querySeconds: 0.2, spread: 0.3 }
  const heavy = { name: 'heavy', ...query, clients: 60, isOneClient: true, patienceSeconds: 60, fromSeconds: 20 }
  const routes = [{ name: 'light', ...query, rate: 5 }, heavy]
  const { at, share } = run({
    dependency: { querySeconds: 0.2, connections: 4 },
    routes,
    load: [{ seconds: 90, rate: 1 }],
  })
  t.strictSame(
    [at(80).level, at(80).limit, at(80).finding.rule?.name, share(50, 90, 'light')],
    [NONE, 6, 'shared-workers', 1],
  )
})

t.test('H22 a dependency that hangs brings no instance for each abandoned request', async t => {
  const routes = [{ name: 'orders', path: '/orders', rate: 3, querySeconds: 0.005 }]
  const load = [
    { seconds: 15, rate: 1 },
    { seconds: 25, rate: 1, dependencySpeed: 0 },
    { seconds: 20, rate: 1 },
  ]
  const sketch = {
    application: { workers: 1 },
    dependency: { querySeconds: 0.005 },
    routes,
    load,
    patienceSeconds: 1.5,
  }
  for (const { instancesMax, share } of runThrice(sketch, { statesWorkers: true })) {
    within(t, instancesMax, [1, 12], 'instances')
    t.equal(share(42), 1)
  }
})

t.test('H12 the refusals of one short wave protect the next', async t => {
  const waves = { name: 'waves', path: '/', waves: { count: 60, everySeconds: 20 }, fromSeconds: 10, waitSeconds: 0.05 }
  const routes = [{ name: 'page', path: '/', rate: 10, waitSeconds: 0.05 }, waves]
  const application = { refusal: { beyond: 20, status: 503 } } as const
  const { share, at } = run({ application, routes, load: [{ seconds: 80, rate: 1 }] })
  t.strictSame([share(10, 11, 'waves') < 0.5, share(20), at(79).level], [true, 1, 20])
})

t.test('H22 a burst of long jobs is no hang, although a few clients leave the queue', async t => {
  const jobs = { path: '/jobs', waitSeconds: 60, patienceSeconds: NONE }
  const hasty = {
    name: 'hasty',
    ...jobs,
    waves: { count: 3, everySeconds: 500 },
    fromSeconds: 0.5,
    patienceSeconds: -59.5,
  }
  const routes = [{ name: 'jobs', ...jobs, waves: { count: 30, everySeconds: 500 } }, hasty]
  const { during } = run({ routes, load: [{ seconds: 30, rate: 1 }] }, { spec: { concurrencyLevel: 1 } })
  t.notOk(during(0, 30).some(({ growthLimit }) => growthLimit?.cause === 'stall'))
})

t.test('H2 a route that has never answered gets instances when its clients leave', async t => {
  const page = { rate: 0.8, waitSeconds: 4.6, spread: 0.1, patienceSeconds: 1 }
  const waves = { name: 'wave', path: '/page', usesPool: true, waves: { count: 6, everySeconds: 500 }, waitSeconds: 60 }
  const sketch = pooled(1, page, [{ seconds: 60, rate: 1 }])
  const { at } = run({ ...sketch, routes: [waves, { ...sketch.routes![0]!, fromSeconds: 3 }] })
  t.ok(at(40).requested > 1)
})

t.test('H18 a stall before the first answer is tried with a second instance', async t => {
  const waves = {
    name: 'wave',
    path: '/page',
    usesPool: true,
    waves: { count: 1, everySeconds: 500 },
    waitSeconds: 300,
  }
  const page = { name: 'page', path: '/page', usesPool: true, rate: 0.7, waitSeconds: 5, fromSeconds: 3 }
  const sketch = pooled(1, {}, [{ seconds: 90, rate: 1 }], { routes: [waves, page] })
  within(
    t,
    meanShare(
      SEEDS.map(seed => run(sketch, { seed })),
      40,
    ),
    [0.8, 1],
    'timely answers',
  )
})

t.test('H20 a pool is counted although its provider becomes slow while the load rises', async t => {
  const load = [
    { seconds: 30, rate: 0.5 },
    { seconds: 60, rate: 1, dependencySpeed: 0.2 },
  ]
  const sketch = pooled(8, { rate: 18, querySeconds: 0.37, spread: 0.2 }, load, { dependency: { querySeconds: 0.37 } })
  for (const seed of SEEDS) within(t, run(sketch, { seed }).share(45), [0.95, 1], `seed ${seed}`)
})

t.test('H9 H18 a stall that holds requests back gets a second instance, and that gets time to answer', async t => {
  const wave = {
    name: 'wave',
    path: '/page',
    usesPool: true,
    waves: { count: 8, everySeconds: 500 },
    waitSeconds: 30,
    patienceSeconds: -25,
  }
  const page = { name: 'page', path: '/page', usesPool: true, rate: 0.8, waitSeconds: 5.7, fromSeconds: 3 }
  const sketch = pooled(1, {}, [{ seconds: 90, rate: 1 }], { routes: [wave, page] })
  const runs = SEEDS.map(seed => run(sketch, { seed }))
  for (const { during } of runs) t.ok(during(30, 60).some(({ requested }) => requested > 1))
  within(t, meanShare(runs, 50), [0.4, 1], 'timely answers')
})
