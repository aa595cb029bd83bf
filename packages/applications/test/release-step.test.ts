import { decideStep, explainStep, TASK_ENDS } from '@waiter/applications'
import {
  computeEffectiveDescription,
  createServicesConfig,
  extendFallback,
  type PreviousToken,
  RELEASE_STEP_SECS_MAX,
  type RolloutRecord,
  type StepRun,
} from '@waiter/services'
import t from 'tap'
import {
  addStepRun,
  adoptStepRun,
  bindToDirectories,
  changeStepRun,
  embedReleaseLine,
  putStepFirst,
  releaseStepOf,
  repeatStep,
  restoreStepRecord,
  retryStep,
  viewFromDirectory,
} from '../src/index.ts'
import type { StepInput } from '../src/release-step/decide-step.ts'
import { findStepFiles, findStepSuccess, STEP_RUNS_MAX } from '../src/release-step/step-record.ts'

const STEP = { key: 'code', command: 'migrate', isOnEachHost: false }
const LINE = { ...STEP, isOnEachHost: true }
const task = { id: 'step-one', place: 'host-a' }

function run(state: StepRun['state'], changes: Partial<StepRun> = {}): StepRun {
  return {
    key: 'code',
    serviceId: 'new',
    etag: 'e',
    version: '2',
    owner: 'alice',
    isExclusive: false,
    task,
    atMs: 0,
    state,
    ...changes,
  }
}

function decide(runs: readonly StepRun[], changes: Partial<StepInput> = {}) {
  const facts = { isSingleInstance: false, secretsRevision: undefined, isServing: () => true, mayHaveRun: () => false }
  return decideStep({
    record: { runs },
    serviceId: 'new',
    user: 'alice',
    step: STEP,
    isSuperseded: false,
    ...facts,
    ...changes,
  })
}

const kindOf = (...input: Parameters<typeof decide>): string => decide(...input).kind
const OTHER = { key: 'other code', serviceId: 'other', version: '1' }

t.test('RS1 instances start only after the step of their code has succeeded, which then never runs again', async t => {
  t.equal(kindOf([]), 'run')
  t.equal(kindOf([run('succeeded', OTHER)]), 'run')
  t.equal(kindOf([run('running')]), 'wait')
  t.equal(kindOf([run('succeeded')]), 'pass')
  t.equal(kindOf([run('succeeded', OTHER), run('succeeded')], { serviceId: 'larger', secretsRevision: 7 }), 'pass')
  const write: PreviousToken = { release: 'sha256:1', 'release-cmd': 'migrate', version: '1', mem: 64 }
  const keyOf = (changes: PreviousToken) => releaseStepOf({ ...write, ...changes })?.key
  t.equal(keyOf({ mem: 128, env: { A: 'b' }, version: '2' }), keyOf({}))
  for (const changes of [{ release: 'sha256:2' }, { image: 'python' }, { 'release-cmd': 'seed' }])
    t.not(keyOf(changes), keyOf({}))
  const withoutRelease = (version: string) => releaseStepOf({ 'release-cmd': 'migrate', version })?.key
  t.not(withoutRelease('1'), withoutRelease('2'))
})

t.test('RS1 a step that has left files runs once for each user', async t => {
  const by = (user: string, files?: string, state: StepRun['state'] = 'succeeded') =>
    run(state, { serviceId: user, code: { token: 'shop', owner: 'alice', user, release: 'sha256:1' }, files })
  t.equal(kindOf([by('bob')]), 'pass')
  t.equal(kindOf([by('bob', 'b')]), 'run')
  t.equal(kindOf([{ ...by('bob'), places: [] }], { step: LINE, mayHaveRun: () => true }), 'run')
  for (const later of [by('bob', 'b'), by('bob'), by('bob', undefined, 'failed')]) {
    const runs = [later, by('alice', 'a')]
    t.strictSame([kindOf(runs), findStepFiles(findStepSuccess({ runs }, 'code', 'alice'), 'host-a')], ['pass', 'a'])
  }
})

t.test('RS2 a step runs only for the version that should serve, and never beside another', async t => {
  t.equal(kindOf([], { isServing: () => false }), 'skip')
  for (const state of ['running', 'unreachable'] as const) t.equal(kindOf([run(state, OTHER)]), 'wait')
  for (const state of ['failed', 'unknown', 'dismissed'] as const) t.equal(kindOf([run(state, OTHER)]), 'run')
})

t.test('RS3 with single-instance, no instance starts beside a step', async t => {
  const runs = (isExclusive: boolean) => [run('running', { ...OTHER, isExclusive }), run('succeeded')]
  t.equal(kindOf(runs(false)), 'pass')
  t.equal(kindOf(runs(false), { isSingleInstance: true }), 'wait')
  t.equal(kindOf(runs(true)), 'wait')
  t.equal(kindOf(runs(true), { step: undefined }), 'wait')
})

t.test('RS4 a failure holds until the description or the secrets change', async t => {
  const runs = [run('succeeded', OTHER), run('failed', { secretsRevision: 1 })]
  t.equal(kindOf(runs, { secretsRevision: 1 }), 'refuse')
  t.equal(kindOf(runs, { secretsRevision: 2 }), 'run')
  t.equal(kindOf(runs, { secretsRevision: 2, isServing: () => false }), 'skip')
  t.equal(kindOf(runs, { secretsRevision: 1, serviceId: 'corrected' }), 'run')
})

t.test('RS5 an unknown result is said, and holds for every service of the code', async t => {
  const decision = decide([run('unknown', { reason: 'Power was lost.' })], { secretsRevision: 2 })
  t.match(explainStep(decision, 'shop', 'new'), {
    cause: 'release-step-failed',
    message: /cannot know whether it has finished\. Power was lost\.$/,
    advice: /waiter retry shop$/,
  })
  t.equal(kindOf([run('unknown')], { serviceId: 'larger' }), 'refuse')
  t.match(explainStep(decide([run('unreachable', OTHER)]), 'shop', 'new'), {
    cause: 'release-step-unreachable',
    message: 'The release step of version 1 may still run on the host host-a, which does not answer.',
  })
})

t.test('RS6 a retry lets a step run again, unless it runs or has succeeded', async t => {
  for (const state of ['failed', 'unknown', 'unreachable'] as const)
    t.equal(kindOf(retryStep({ runs: [run(state)] }, 'code', false, true)?.runs ?? [run(state)]), 'run', state)
  for (const state of ['running', 'succeeded', 'dismissed'] as const)
    t.equal(retryStep({ runs: [run(state), run('failed', OTHER)] }, 'code', false, true), undefined, state)
  t.match(retryStep({ runs: [run('unreachable', OTHER)] }, 'code', false, true), { runs: [{ state: 'unknown' }] })
  t.equal(retryStep({ runs: [run('unreachable', OTHER)] }, 'code', true, true), undefined)
  t.equal(retryStep({ runs: [run('unknown')] }, 'code', true, false), undefined)
  const both = retryStep({ runs: [run('unreachable', OTHER), run('failed')] }, 'code', false, true)
  t.match(both, { runs: [{ state: 'unreachable' }, { state: 'dismissed' }] })
  const retried = retryStep({ runs: [run('unreachable')] }, 'code', false, true)
  t.equal(changeStepRun(retried, task.id, { state: 'running' }), retried, 'a host that returns does not undo it')
})

t.test('RS7 a line in cmd is a step, unless its code may have run before', async t => {
  for (const line of ['migrate', `echo "it's" || exit; x # y`, "''"]) {
    const command = `export PATH="$PWD/.venv/bin:$PATH"; ${embedReleaseLine(line, 'serve || exit; rest')}`
    const step = releaseStepOf({ release: 'sha256:1', cmd: command })
    t.strictSame([`${step?.command} || exit; serve || exit; rest`, step?.isOnEachHost], [command, true])
  }
  t.equal(releaseStepOf({ release: 'sha256:1', cmd: `cd app; ${embedReleaseLine('a', 'b')}` }), undefined)
  t.equal(releaseStepOf({ cmd: embedReleaseLine('a', 'b') }), undefined)
  t.equal(kindOf([], { step: LINE }), 'run')
  t.equal(kindOf([], { step: LINE, mayHaveRun: () => true }), 'pass')
  t.equal(kindOf([], { mayHaveRun: () => true }), 'run')
  t.equal(kindOf([run('failed')], { step: LINE, mayHaveRun: () => true }), 'refuse')
})

t.test('RS8 the record keeps the newest run of each service to which the token can return', async t => {
  const record = { runs: [run('failed'), run('succeeded', OTHER), run('succeeded', { key: 'gone', serviceId: 'x' })] }
  const keys = new Set(['code', 'other code'])
  t.strictSame(addStepRun(record, run('running'), keys).runs, [run('running'), run('succeeded', OTHER)])
  const many = Array.from({ length: STEP_RUNS_MAX }, (_, index) => run('failed', { serviceId: `s${index}` }))
  t.equal(addStepRun({ runs: many }, run('running'), keys).runs.length, STEP_RUNS_MAX)
})

t.test('RS9 the fallback period is longer by the time limit of a step, until the version has taken over', async t => {
  const latest = { 'release-cmd': 'migrate' }
  t.equal(extendFallback(300, latest, undefined), 300 + RELEASE_STEP_SECS_MAX)
  t.equal(extendFallback(300, latest, { takeover: { atMs: 1, serviceIds: [] } } as unknown as RolloutRecord), 300)
  t.equal(extendFallback(0, latest, undefined), 0)
  t.equal(extendFallback(300, {}, undefined), 300)
})

t.test('RS6 a user can repeat a step that has succeeded', async t => {
  t.equal(kindOf(repeatStep({ runs: [run('succeeded')] }, 'code')!.runs), 'run')
  t.equal(repeatStep({ runs: [run('running'), run('succeeded', OTHER)] }, 'code'), undefined)
})

t.test('RS7 no token keeps the mark of a line', async t => {
  const kept = (...keep: string[]) => computeEffectiveDescription({ keep }, createServicesConfig()).keep
  t.strictSame([kept('.release-done', 'db'), kept('.release-done', '.release-lock'), kept()], [['db'], undefined, []])
})

t.test('RS10 a success counts for one data directory', async t => {
  const kindOn = (present: number | undefined, directory: StepRun['directory'], keep: string[] = []) =>
    kindOf(
      viewFromDirectory({ runs: [run('succeeded', { directory })] }, { 'data-directory': true, keep }, present)!.runs,
    )
  t.strictSame([kindOn(1, 1), kindOn(1, undefined), kindOn(undefined, null, ['db'])], ['pass', 'pass', 'pass'])
  t.strictSame([kindOn(2, 1), kindOn(undefined, 1, ['db']), kindOn(undefined, null)], ['run', 'run', 'run'])
  const bound = bindToDirectories({ runs: [run('succeeded')] }, {}, () => 1)
  t.strictSame([bound?.runs[0]?.directory, bindToDirectories(bound, {}, () => 2)], [1, undefined])
})

t.test('RS11 a restore keeps what is known of hosts and data directories', async t => {
  const old = (state: StepRun['state'], directory = 1) =>
    run(state, { ...OTHER, directory, task: { ...task, id: 'step-old' } })
  const restore = (saved: StepRun | undefined, ...runs: StepRun[]) =>
    restoreStepRecord(saved && { runs: [saved] }, { runs })?.runs
  t.strictSame(restore(old('succeeded'), run('running')), [run('running'), old('succeeded')])
  t.strictSame(restore(undefined, run('unreachable'), old('succeeded')), [run('unreachable')])
  t.strictSame(restore(old('running'), run('running'), old('failed')), [run('running'), old('failed')])
  t.match(restore(old('running'), run('running')), [{ state: 'running' }, { state: 'unknown' }])
  t.strictSame(restore(old('succeeded'), run('succeeded'), old('succeeded', 2)), [old('succeeded', 2)])
  t.equal(restore(undefined, run('succeeded')), undefined)
})

t.test('a deployment that fails during its step says so first, and once', async t => {
  for (const state of ['running', 'unreachable', 'unknown'] as const) {
    const reason = putStepFirst(run(state), 'shop', 'The host is away.')
    t.match(reason, /^Its release step .* The host is away\./)
    t.equal(putStepFirst(run(state), 'shop', reason), reason)
  }
  t.equal(putStepFirst(run('succeeded'), 'shop', 'It crashes.'), 'It crashes.')
})

t.test('an adopted run in a pod is bound to its claim again, and one on a host keeps its directory', async t => {
  const adopt = (place: string) => adoptStepRun(undefined, { task: { id: 'step', place }, directory: 1 } as StepRun)
  t.strictSame(
    ['platform:kubernetes', 'host'].map(place => adopt(place).runs[0]?.directory),
    [undefined, 1],
  )
})

t.test('the advice for a step that did not start is a retry, because it has no output', async t => {
  const run = { state: 'failed', serviceId: 's', reason: TASK_ENDS.notStarted('No room.').message } as StepRun
  t.equal(explainStep({ kind: 'refuse', run }, 'shop', 's')?.advice, 'To run it again: waiter retry shop')
  const ofTrial = explainStep(
    { kind: 'refuse', run: { ...run, reason: 'It exited.' } },
    'shop',
    run.serviceId,
    'shop---try',
  )
  t.equal(ofTrial?.advice, 'To read its output: waiter logs shop---try --release')
})
