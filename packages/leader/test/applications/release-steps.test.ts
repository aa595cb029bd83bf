import { embedReleaseLine, retryStep, type StepRecord } from '@waiter/applications'
import { WaiterError } from '@waiter/base'
import { schedulerError } from '@waiter/schedulers'
import { dataKeyOf } from '@waiter/services'
import t, { type Test } from 'tap'
import { ServiceObstacles } from '../../src/services/service-obstacles.ts'
import { beginWithToken, type TokenWorld } from '../support/token-world.ts'

const STEP = { 'release-cmd': 'migrate' }
const SINGLE = { ...STEP, 'single-instance': true }
const line = (digit: string) => ({ release: `sha256:${digit.repeat(64)}`, cmd: embedReleaseLine('migrate', 'serve') })

async function begin(t: Test) {
  const w = await beginWithToken(t)
  const { tasks } = w.scheduler
  const begun: { readonly id: string; readonly version: string }[] = []
  tasks.onBegin = (id, { definition }) => void begun.push({ id, version: definition.effective.version })
  return {
    w,
    tasks,
    runs: () => begun.map(({ version }) => version),
    deploy: async (version: string, keys: object = STEP): Promise<void> => {
      await w.write(version, keys)
      await ask(w)
    },
    exit: async (code: number): Promise<void> => {
      tasks.exit(begun.at(-1)!.id, code)
      await w.pass(6_000, 250)
    },
  }
}

async function ask(w: TokenWorld): Promise<void> {
  const { definition, reference } = w.resolve()
  w.leader.need(definition, reference)
  await w.pass(6_000, 250)
}

async function retry(w: TokenWorld): Promise<void> {
  const { value, version } = (await w.store.get('release-steps/shop'))!
  const record = JSON.parse(value) as StepRecord
  await w.store.compareAndSet(
    'release-steps/shop',
    version,
    JSON.stringify(retryStep(record, record.runs[0]?.key, false, true)),
  )
  await ask(w)
}

const summaryOf = (w: TokenWorld) => w.view(w.resolve().serviceId)?.summary

/** Reports 30 s of traffic of the latest version. Returns the states of its rollout. */
async function failRequests(w: TokenWorld, failedOfTen: number) {
  const idle = { serviceId: w.resolve().serviceId, outstanding: 0, waiting: 0, instances: [], latencyCounts: [] }
  const states = []
  for (let second = 1; second <= 30; second++) {
    const counts = { total: second * 10, finished: second * 10, failed: second * failedOfTen }
    w.leader.report(w.front.session!, [{ ...idle, ...counts, lastRequestMs: w.clock.wallMs() }])
    await w.pass(1_000, 250)
    states.push(summaryOf(w)?.successions[0])
  }
  return states
}

t.test('a step outlasts its leader, and is not repeated by a rollback or a reboot', async t => {
  const { w, deploy, exit, runs } = await begin(t)
  await deploy('1')
  t.strictSame([w.versions(), summaryOf(w)?.startProgress], [[], 'Its release step runs.'])
  await w.changeLeader()
  await ask(w)
  await exit(0)
  t.strictSame(w.versions(), ['1'])
  t.match(JSON.parse((await w.store.get('release-steps/shop'))!.value), { runs: [{ owner: 'alice', user: 'alice' }] })
  await deploy('2')
  await exit(0)
  await deploy('1')
  await w.reboot()
  await ask(w)
  t.strictSame([w.versions(), runs()], [['1'], ['1', '2']])
})

t.test('the old version keeps an instance during a step that outlasts the fallback period', async t => {
  const { w, deploy, exit } = await begin(t)
  await deploy('1')
  await exit(0)
  await w.visit()
  await deploy('2')
  await w.pass(15 * 60_000, 10_000)
  t.strictSame(w.versions(), ['1'])
  await exit(0)
  await w.pass(20_000, 1_000)
  await w.visit()
  await w.pass(45_000, 5_000)
  await w.visit()
  t.strictSame(w.versions(), ['2'])
})

t.test('a new version is not idle between its step and its first instance', async t => {
  const { w, deploy, exit } = await begin(t)
  const readState = () => w.leader.status.explain([w.resolve().serviceId])[0]?.status.state
  await deploy('1')
  await exit(0)
  await w.visit()
  await deploy('2')
  t.equal(readState(), 'starting', 'during the step')
  const platform = Promise.withResolvers<void>()
  const scale = w.scheduler.scale.bind(w.scheduler)
  w.scheduler.scale = (...order) => platform.promise.then(() => scale(...order))
  await exit(0)
  t.equal(readState(), 'starting', 'until the platform has taken the order')
  platform.resolve()
  await w.pass(6_000, 250)
  t.equal(readState(), 'running')
})

t.test('the old version stops after the fallback period if nobody has asked for the version with the step', async t => {
  const { w, deploy, exit, runs } = await begin(t)
  await deploy('1')
  await exit(0)
  await w.visit()
  await w.write('2', STEP)
  await w.pass(15 * 60_000, 10_000)
  t.strictSame([w.versions(), runs()], [[], ['1']])
})

t.test('the newest version waits for a running step, and those in between are skipped', async t => {
  const { w, deploy, exit, runs } = await begin(t)
  for (const version of ['1', '2', '3']) await deploy(version)
  t.strictSame([runs(), summaryOf(w)?.startProgress], [['1'], 'The release step of version 1 must end first.'])
  await exit(0)
  t.strictSame(runs(), ['1', '3'])
})

t.test('a version counts as migrated if its step has succeeded since that of the fallback', async t => {
  for (const [writes, isMigrated] of [
    [[['2', {}]], true],
    [[['2', { mem: 128 }]], true],
    [
      [
        ['2', { mem: 128 }],
        ['1', { mem: 128 }],
      ],
      false,
    ],
  ] as const) {
    const { w, deploy, exit, runs } = await begin(t)
    await deploy('1')
    await exit(0)
    await w.visit()
    w.scheduler.isHealthyAtOnce = false
    await deploy('2')
    await exit(0)
    for (const [version, keys] of writes) await deploy(version, { ...STEP, ...keys })
    const { serviceId } = w.resolve()
    for (let failure = 0; failure < 2; failure++) {
      w.scheduler.setState(w.scheduler.running(serviceId)[0]!.instanceId, 'failed', { exitCode: 1 })
      await w.pass(1_000, 1_000)
    }
    const [succession] = summaryOf(w)?.successions ?? []
    const saysMigrated = succession?.reason.includes('Its migration has run')
    t.strictSame([runs(), succession?.kind, saysMigrated], [['1', '2'], 'withdrawn', isMigrated])
  }
})

t.test('with single-instance, the old instance stops first, and a rollback waits for the step', async t => {
  const { w, tasks, deploy, exit } = await begin(t)
  await deploy('1', SINGLE)
  await exit(0)
  const { onBegin } = tasks
  tasks.onBegin = (...task) => {
    t.strictSame(w.versions(), [])
    onBegin(...task)
  }
  await deploy('2', SINGLE)
  await deploy('1', SINGLE)
  t.strictSame([w.versions(), tasks.all.size], [[], 2])
  await exit(0)
  t.strictSame(w.versions(), ['1'])
})

t.test("a step waits for a command that has its token's lock, and counts as a task", async t => {
  const { w, tasks, deploy, exit, runs } = await begin(t)
  await deploy('1')
  await exit(0)
  const order = { definition: w.resolve().definition, command: 'shell', timeMsMax: 60_000, client: { user: 'alice' } }
  const request = {
    task: { id: 'shell-task', place: await tasks.place(order.definition) },
    order,
    token: 'shop',
    isExclusive: true,
  }
  await Promise.all([w.leader.tasks.start(request), w.pass(6_000, 250)])
  t.equal(await w.leader.tasks.start(request), undefined)
  await deploy('2')
  t.strictSame(runs(), ['1', '1'])
  await exit(0)
  t.strictSame(runs(), ['1', '1', '2'])
  t.ok(await w.store.get(`tasks/${[...tasks.all.keys()].at(-1)}`))
})

t.test('a failed step runs again for a changed secret, but not for a request or a new leader', async t => {
  const { w, deploy, exit, runs } = await begin(t)
  const setSecrets = async (revision: number): Promise<void> => {
    const record = JSON.stringify({ id: 'abc', revision, secrets: [] })
    await w.store.compareAndSet('secrets/shop', (await w.store.get('secrets/shop'))?.version ?? 0, record)
  }
  await setSecrets(1)
  await deploy('1', { ...STEP, 'secrets-id': 'abc' })
  await exit(1)
  await w.changeLeader()
  await ask(w)
  t.match(summaryOf(w)?.problem, { message: 'Its release step failed. The command exited with code 1.' })
  t.strictSame(runs(), ['1'])
  await setSecrets(2)
  await ask(w)
  await exit(0)
  t.strictSame([w.versions(), runs()], [['1'], ['1', '1']])
})

t.test('the leader does not guess the result of a step whose host is silent or has lost power', async t => {
  const { w, tasks, deploy, exit, runs } = await begin(t)
  await deploy('1')
  const read = tasks.read.bind(tasks)
  tasks.read = () => Promise.reject(schedulerError('WTR_HOST_UNREACHABLE', 'The host does not answer.'))
  await w.pass(25_000)
  t.match(summaryOf(w)?.startTrouble, /may still run on the host .* waiter retry shop$/)
  tasks.read = read
  tasks.lose()
  await ask(w)
  t.match(summaryOf(w)?.problem?.message, /cannot know whether it has finished/)
  t.strictSame([w.versions(), runs()], [[], ['1']])
  await retry(w)
  await exit(0)
  t.strictSame([w.versions(), runs()], [['1'], ['1', '1']])
})

t.test(
  'a line in cmd gets no instance after its failure, and runs in the instance where there are no tasks',
  async t => {
    const { w, tasks, deploy, exit, runs } = await begin(t)
    await deploy('1', line('1'))
    await exit(1)
    await ask(w)
    t.strictSame([w.versions(), runs()], [[], ['1']])
    tasks.place = () => Promise.reject(schedulerError('WTR_NO_TASKS', 'The platform cannot run tasks.'))
    await deploy('2', line('2'))
    t.strictSame([w.versions(), runs()], [['2'], ['1']])
  },
)

t.test('a line in cmd still runs as a step if the leader has reached no host at first', async t => {
  const { w, tasks, deploy, exit, runs } = await begin(t)
  const { place } = tasks
  tasks.place = () => Promise.reject(schedulerError('WTR_NO_HOST', 'No host answers.'))
  await deploy('1', line('1'))
  t.strictSame([w.versions(), summaryOf(w)?.startProgress], [[], 'Its release step cannot begin. No host answers.'])
  tasks.place = place
  await ask(w)
  await exit(0)
  t.strictSame([w.versions(), runs()], [['1'], ['1']])
  tasks.place = () => Promise.reject(schedulerError('WTR_START_FAILED', 'The host runs too many tasks.'))
  await deploy('2', line('2'))
  t.strictSame([w.versions().includes('2'), runs()], [true, ['1']], 'a host that refuses the step starts the instance')
})

t.test('after a step, the old code is never compared, and serves again only if nearly all requests fail', async t => {
  for (const failedOfTen of [6, 10]) {
    const { w, deploy, exit } = await begin(t)
    for (const version of ['1', '2']) {
      await deploy(version, { ...STEP, 'min-instances': 1 })
      await exit(0)
    }
    const states = await failRequests(w, failedOfTen)
    t.notOk(states.some(state => state?.isCompared))
    const withdrawn = { kind: 'withdrawn', reason: /requests failed; .* Its migration has run/ }
    t.match(states.at(-1), failedOfTen === 10 ? withdrawn : { kind: 'ready' })
  }
})

t.test('a line in cmd runs in the instance of a service that depends on its request', async t => {
  for (const [keys, headers] of [
    [{ 'run-as-user': '*' }, {}],
    [{ 'allowed-params': ['COLOR'] }, { 'param-color': 'red' }],
  ] as const) {
    const { w, deploy, exit, runs } = await begin(t)
    await deploy('1', line('1'))
    await exit(0)
    await w.write('2', { ...line('2'), ...keys })
    const { definition, reference } = w.resolve('alice', headers)
    w.leader.need(definition, reference)
    await w.pass(6_000, 250)
    t.strictSame([w.versions().includes('2'), runs()], [true, ['1']], Object.keys(keys)[0])
  }
})

t.test(
  'a step whose files are not kept waits for a retry, which repeats the command only if they are lost',
  async t => {
    for (const [code, advice, expected] of [
      ['WTR_RELEASE_QUOTA', /Make room/, ['1']],
      ['WTR_RELEASE_UNAVAILABLE', /run the command again/, ['1', '1']],
    ] as const) {
      const { w, tasks, deploy, exit, runs } = await begin(t)
      const { keepFiles } = tasks
      tasks.keepFiles = () => Promise.reject(new WaiterError('No.', { code, status: 507 }))
      const keys = { ...STEP, release: `sha256:${'1'.repeat(64)}` }
      await deploy('1', keys)
      await exit(0)
      await deploy('1', { ...keys, mem: 128 })
      t.match(JSON.stringify(summaryOf(w)), /Its command succeeded, but the files/)
      t.match(JSON.stringify(summaryOf(w)), advice)
      t.strictSame([w.versions(), runs()], [[], ['1']])
      tasks.keepFiles = keepFiles
      await retry(w)
      await exit(0)
      t.strictSame([w.scheduler.running(w.resolve().serviceId).length, runs()], [1, expected])
    }
  },
)

t.test('the failure of a line holds for a service that depends on its requester, until a retry', async t => {
  const { w, deploy, exit, runs } = await begin(t)
  await deploy('1', line('1'))
  await exit(1)
  await deploy('2', { ...line('1'), 'run-as-user': '*' })
  t.match(JSON.stringify(summaryOf(w)?.problem), /The release step of version 1 failed.*waiter retry shop/)
  t.strictSame(w.versions(), [])
  await retry(w)
  t.strictSame([w.versions(), runs()], [['2'], ['1']])
})

t.test('a step waits for an instance that may be running its line', async t => {
  const { w, deploy, runs } = await begin(t)
  w.scheduler.isHealthyAtOnce = false
  await deploy('1', { ...line('1'), 'run-as-user': '*' })
  const [first] = w.scheduler.running(w.resolve().serviceId)
  await deploy('2')
  t.strictSame(runs(), [])
  w.scheduler.setState(first!.instanceId, 'healthy')
  await w.pass(2_000, 250)
  t.strictSame(runs(), ['2'])
})

t.test('a withdrawn version keeps an instance only if that cannot repeat its line', async t => {
  for (const hasTasks of [true, false]) {
    const { w, tasks, deploy, exit } = await begin(t)
    await deploy('1', {})
    await w.visit()
    w.scheduler.isHealthyAtOnce = false
    if (!hasTasks) tasks.place = () => Promise.reject(schedulerError('WTR_NO_TASKS', 'The platform cannot run tasks.'))
    await deploy('2', line('2'))
    if (hasTasks) await exit(0)
    for (let failure = 0; failure < 2; failure++) {
      w.scheduler.setState(w.scheduler.running(w.resolve().serviceId)[0]!.instanceId, 'failed', { exitCode: 1 })
      await w.pass(1_000, 1_000)
    }
    await w.pass(20_000, 1_000)
    t.strictSame([summaryOf(w)?.successions[0]?.kind, w.versions().includes('2')], ['withdrawn', hasTasks])
  }
})

t.test('the old code is not compared with a version whose instances have run their line', async t => {
  for (const hasLine of [true, false]) {
    const { w, tasks, deploy } = await begin(t)
    tasks.place = () => Promise.reject(schedulerError('WTR_NO_TASKS', 'The platform cannot run tasks.'))
    for (const version of ['1', '2']) await deploy(version, { ...(hasLine && line(version)), 'min-instances': 1 })
    t.equal(
      (await failRequests(w, 6)).some(state => state?.isCompared),
      !hasLine,
    )
  }
})

t.test('a leader without records learns from the host that a step runs', async t => {
  const { w, deploy, exit, runs } = await begin(t)
  await deploy('1', SINGLE)
  await w.reboot(async () => {
    for (const { key, version } of await Array.fromAsync(w.store.list('')))
      if (key !== 'tokens/shop') await w.store.compareAndSet(key, version, undefined)
  })
  await deploy('2', { 'single-instance': true })
  t.strictSame([w.versions(), (await Array.fromAsync(w.store.list('tasks/'))).length], [[], 1])
  await deploy('1', SINGLE)
  await exit(0)
  t.strictSame([w.versions(), runs()], [['1'], ['1']])
})

t.test('a new data directory gets the step again, and a moved one does not', async t => {
  const { w, deploy, exit, runs } = await begin(t)
  const identity = { token: 'shop', owner: 'alice' }
  const setDirectory = async (changes: object): Promise<void> => {
    const key = dataKeyOf(identity)
    const record = { ...identity, state: 'created', host: 'a', name: 'shop-1', 'created-at': 1, ...changes }
    await w.store.compareAndSet(key, (await w.store.get(key))?.version ?? 0, JSON.stringify(record))
    await w.pass(6_000, 250)
    await ask(w)
  }
  await deploy('1', { ...SINGLE, 'data-directory': true })
  await setDirectory({})
  await exit(0)
  await setDirectory({ host: 'b' })
  t.strictSame([w.versions(), runs()], [['1'], ['1']])
  await setDirectory({ state: 'removing' })
  await setDirectory({ 'created-at': 2 })
  t.strictSame([w.versions(), runs()], [[], ['1', '1']])
  await exit(0)
  t.strictSame([w.versions(), runs()], [['1'], ['1', '1']])
})

t.test('a step waits on a full host until another one has room', async t => {
  const { w, tasks, deploy, exit, runs } = await begin(t)
  const [start, read] = [tasks.start.bind(tasks), tasks.read.bind(tasks)]
  const state = { kind: 'preparing', why: 'The disk is full.', isFull: true } as const
  tasks.start = async (task, order) => (task.place === 'roomy' ? await start(task, order) : undefined)
  tasks.read = async (task, query) => {
    const report = await read(task, query)
    return task.place === 'roomy' || tasks.all.has(task.id) ? report : { ...report, state }
  }
  await deploy('1')
  t.strictSame([runs(), summaryOf(w)?.startProgress], [[], 'Its release step waits. The disk is full.'])
  tasks.place = async () => 'roomy'
  await ask(w)
  await exit(0)
  t.strictSame([w.versions(), runs()], [['1'], ['1']])
})

t.test('a host that is slow to list its tasks delays only what could collide with one', async t => {
  const directory = { token: 'shop', owner: 'alice', state: 'created', host: 'a', name: 'shop-1', 'created-at': 1 }
  const cases = [
    [{ 'max-instances': 1 }, 1],
    [{ 'single-instance': true, 'data-directory': true }, 1],
    [{ 'single-instance': true }, 0],
    [STEP, 0],
  ] as const
  for (const [keys, early] of cases) {
    const { w, tasks, deploy, runs } = await begin(t)
    const answer = Promise.withResolvers<void>()
    tasks.survey = () => answer.promise
    await w.store.compareAndSet(dataKeyOf(directory), 0, JSON.stringify(directory))
    await w.changeLeader()
    await deploy('1', keys)
    t.equal(w.versions().length + runs().length, early, JSON.stringify(keys))
    answer.resolve()
    await w.pass(1_000, 250)
    t.equal(w.versions().length + runs().length, 1)
  }
})

t.test('a step that its host refuses gives way to the one that the host names late', async t => {
  const { w, tasks, deploy, exit, runs } = await begin(t)
  await deploy('1', SINGLE)
  const [survey, start] = [tasks.survey.bind(tasks), tasks.start.bind(tasks)]
  let answer = async (): Promise<void> => undefined
  tasks.survey = async adopt => {
    answer = () => survey(adopt)
  }
  tasks.start = (task, order) =>
    order.heldToken === 'shop' ? Promise.reject(schedulerError('WTR_START_FAILED', 'One runs.')) : start(task, order)
  await w.reboot(async () => {
    for (const { key, version } of await Array.fromAsync(w.store.list('')))
      if (key !== 'tokens/shop') await w.store.compareAndSet(key, version, undefined)
  })
  await ask(w)
  t.equal(summaryOf(w)?.startProgress, 'Its release step waits. One runs.')
  await Promise.all([answer(), ask(w)])
  await exit(0)
  t.strictSame([w.versions(), runs()], [['1'], ['1']])
})

t.test('an adopted step that ends before its token is written again does not run twice', async t => {
  const { w, deploy, exit, runs } = await begin(t)
  await deploy('1')
  await w.reboot(async () => {
    for (const { key, version } of await Array.fromAsync(w.store.list('')))
      await w.store.compareAndSet(key, version, undefined)
  })
  await w.pass(1_000, 250)
  await exit(0)
  await deploy('1')
  t.strictSame([w.versions(), runs()], [['1'], ['1']])
})

t.test('the status names an interrupted step before the lost host of its data', async t => {
  const obstacles = new ServiceObstacles()
  const lost = { key: 'data-unavailable', message: 'The host of its data is lost.', details: {}, sinceMs: 0 }
  obstacles.setReported({ startError: lost } as never)
  const silent = { cause: 'release-step-unreachable', message: 'Its release step may still run.' }
  obstacles.setPreparation({ obstacle: silent, isTrouble: true })
  t.equal(obstacles.hopelessError, lost)
  t.equal(obstacles.explainProblem(lost, undefined).text, `${silent.message} ${lost.message}`)
  const obstacle = { cause: 'release-step-failed', message: 'Its release step no longer runs.' }
  const refusal = { ...lost, key: obstacle.cause, message: obstacle.message, obstacle }
  obstacles.setPreparation({ obstacle, refusal })
  t.equal(obstacles.hopelessError, null, "the scheduler's error does not hide a step with an unknown result")
  t.equal(obstacles.explainProblem(refusal, undefined).text, obstacle.message)
})
