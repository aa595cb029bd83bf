import { execFileSync } from 'node:child_process'
import { chownSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TemporaryFilesRecord } from '@waiter/applications'
import { eventually } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { readBootId, readStat } from '../../../drivers/src/process/process-table.ts'
import { type PendingStart, runStartSteps } from '../../../drivers/src/process/start-steps.ts'
import { Labeller } from '../../src/host/aside/labeller.ts'
import { KeepStep } from '../../src/host/kept/keep-step.ts'
import { ReleaseFilesStep } from '../../src/host/kept/release-files-step.ts'
import { defineService, FakeReleases, makeDirectory, openHost } from '../support/release-host.ts'

const identity = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : null
const FIXED = { 'fixed-directory': true, 'single-instance': true }
const automatic = (...keep: string[]) => ({ keep, 'automatic-keys': { keep } })
const UNKEPT = { keep: undefined, 'automatic-keys': undefined }

const run = (cwd: string, command: string): string =>
  execFileSync('sh', ['-ec', command], { cwd, encoding: 'utf8', ...identity })
const show = (cwd: string): string => run(cwd, 'cd public; grep -r . | sort').trim().replaceAll('\n', ' ')

async function begin(t: Test) {
  const releases = new FakeReleases(t)
  const one = await releases.upload({ 'public/logo': '1', 'public/old': '1', 'public/setup': '1' })
  const two = await releases.upload({ 'public/logo': '2', 'public/new': '2', 'public/setup': '2' })
  const token = { releases: [] as string[], isStepRunning: false }
  const { runner, dataDir } = openHost(t, releases, {
    findIdentity: async () => identity,
    readPreference: async () => token,
  })
  const dataDirectory = makeDirectory(t)
  if (identity !== null) chownSync(dataDirectory, identity.uid, identity.gid)
  const store = { record: { token: 'shop', user: 'ann' } as TemporaryFilesRecord }
  const notes = {
    tokenOf: () => 'shop',
    peekOwner: () => 'ann',
    find: () => store.record,
    read: async () => store.record,
    update: async (_: unknown, change: (record: TemporaryFilesRecord) => TemporaryFilesRecord) => {
      store.record = change(store.record)
    },
  }
  const labeller = new Labeller(runner.host, notes as never)
  const keepStep = new KeepStep(runner.host, dataDir, notes as never)
  const step = new ReleaseFilesStep(runner.host, dataDir, notes as never)
  let count = 0
  /** This process stands in for the instance. */
  const start = async (release: string, keys: object = {}, kind: Partial<PendingStart> = { isInstance: true }) => {
    const { core, effective, ...rest } = defineService(release)
    const own = { ...automatic('public'), env: { ...core.env, WAITER_PRIVATE_OWNER: 'ann' }, ...keys }
    const id = `s-${release.slice(-8)}-${Object.keys(keys).length}`
    const definition = { ...rest, id, core: { ...core, ...own }, effective: { ...effective, ...own } }
    const data = { appliesTo: () => own.keep !== undefined, prepare: async () => ({ dataDirectory }) }
    const folder = join(dataDir, 'instances', id)
    mkdirSync(folder, { recursive: true })
    const steps = [runner.startStep, labeller, data, keepStep, step].filter(one => one.appliesTo(definition))
    const cwd = (await runStartSteps(steps, { definition, identity, ...kind })).workingDirectory!
    const instance = { record: { instanceId: `${id}.${++count}` }, setup: { definition } }
    const file = join(folder, `${count}.json`)
    const state = { definition, pid: process.pid, startTicks: readStat(process.pid)?.startTicks, bootId: readBootId() }
    if (kind.isInstance) {
      writeFileSync(file, JSON.stringify(state))
      step.follow(instance as never)
    }
    const stop = async (): Promise<string> => {
      rmSync(file, { force: true })
      step.forget(instance as never)
      await keepStep.rescue(definition, dataDirectory)
      return cwd
    }
    return { cwd, stop }
  }
  const visit = async (release: string, keys: object = {}) => await (await start(release, keys)).stop()
  const shows = (cwd: string, text: string) => eventually(() => show(cwd) === text || undefined, text)
  return { one, two, token, store, start, visit, shows, dataDirectory }
}

const [ONE, TWO] = ['logo:1 old:1 setup:1', 'logo:2 new:2 setup:2']

for (const keys of [{}, FIXED])
  t.test(`a first copy tells the release's files from the application's with ${JSON.stringify(keys)}`, async t => {
    const { one, two, store, visit } = await begin(t)
    const before = keys === FIXED ? { ...FIXED, ...automatic('other') } : UNKEPT
    const first = await visit(one, before)
    run(first, 'cd public; echo p >photo; touch -d 2020-01-01 photo; rm setup; chmod 600 logo')
    t.equal(show(await visit(two, keys)), 'logo:2 new:2 photo:p')
    t.strictSame(store.record.conflicts, ['public/setup'])
    store.record = { ...store.record, take: ['public/setup'] }
    t.equal(show(await visit(two, keys)), 'logo:2 new:2 photo:p setup:2')
    t.match(store.record, { conflicts: undefined, take: undefined })
  })

t.test('a version from before the path was kept has its own files after the next one has failed', async t => {
  const { one, two, visit } = await begin(t)
  const first = await visit(one, UNKEPT)
  run(first, 'echo p >public/photo')
  await visit(two)
  t.equal(show(first), 'logo:2 new:2 photo:p setup:2', 'a stored path leads to the kept files')
  t.equal(show(await visit(one, UNKEPT)), 'logo:1 old:1 photo:p setup:1')
})

t.test("a version from before the path was kept does not use the view of its release's tag", async t => {
  const { one, two, visit } = await begin(t)
  run(await visit(one, UNKEPT), 'echo p >public/photo')
  await visit(two)
  const env = { ...defineService(one).core.env, WAITER_PRIVATE_OWNER: 'ann', WAITER_PINNED_VERSION: '0123456789' }
  await visit(one, { env })
  run(await visit(two), 'echo q >public/later')
  const restored = await visit(one, UNKEPT)
  t.equal(
    run(restored, 'echo r >public/last; echo public/*'),
    'public/last public/later public/logo public/old public/photo public/setup\n',
  )
  t.equal(show(await visit(two)), 'last:r later:q logo:2 new:2 photo:p setup:2')
})

t.test(
  "a path that the owner keeps hides later releases, and a new data directory gets the release's files",
  async t => {
    const { one, two, visit, dataDirectory } = await begin(t)
    const owners = { 'automatic-keys': undefined }
    await visit(one, owners)
    t.equal(show(await visit(two, owners)), ONE)
    run(dataDirectory, 'rm -r .kept')
    t.equal(show(await visit(two)), TWO)
  },
)

t.test('overlapping versions have the files of the one that the token prefers', async t => {
  const { one, two, token, start, shows } = await begin(t)
  const { cwd } = await start(one)
  token.releases = [two, one]
  const failing = await start(two)
  await start(one)
  await start(one, {}, {})
  t.equal(show(cwd), TWO, 'neither an instance nor a task of the earlier version takes the files back')
  await failing.stop()
  await shows(cwd, ONE)
  await start(two)
  token.releases = [one, two]
  await shows(cwd, ONE)
})

t.test('a release step has its own files until it ends', async t => {
  const { one, two, token, start, shows } = await begin(t)
  const { cwd } = await start(one)
  Object.assign(token, { releases: [two, one], isStepRunning: true })
  await start(two, {}, { isReleaseStep: true })
  await start(one)
  t.equal(show(cwd), TWO)
  token.isStepRunning = false
  await shows(cwd, ONE)
})

t.test('a path is widened without single-instance once no instance runs, and its files go on following', async t => {
  const { one, two, start, visit } = await begin(t)
  const narrow = await start(one, automatic('public/logo'))
  await t.rejects(start(two, { version: 'early' }), /only while no other process/)
  await narrow.stop()
  t.equal(show(await visit(two)), TWO)
  t.equal(run(await visit(one, automatic('public/logo')), 'cat public/logo'), '1')
})

t.test('instances of one version share a replaced link until the last one ends', async t => {
  const { one, start, dataDirectory } = await begin(t)
  const keys = automatic('a.txt')
  const first = await start(one, keys)
  run(first.cwd, 'printf saved >new; mv new a.txt')
  const second = await start(one, keys)
  await first.stop()
  t.equal(run(second.cwd, 'test ! -L a.txt; cat a.txt'), 'saved')
  await second.stop()
  t.equal(run(dataDirectory, 'cat .kept/a.txt/a.txt'), 'saved')
})

for (const { name, when, isRetry } of [
  { name: 'in the same start', when: 'serving', isRetry: false },
  { name: 'after a start that has filled only the first', when: 'serving', isRetry: true },
  { name: 'also if only a start has written there', when: 'start', isRetry: false },
] as const)
  t.test(`giving up another host's copy of one path leaves this host's files of another, ${name}`, async t => {
    const { one, two, store, visit } = await begin(t)
    run(await visit(one, UNKEPT), 'echo p >public/photo')
    const places = [{ host: 'host-b', path: 'db', files: ['db/rows'], when, 'seen-at': Date.now() }]
    const choose = () => Object.assign(store, { record: { ...store.record, places, chosen: ['none'] } })
    choose()
    if (isRetry) await visit(two, automatic('db')).then(choose)
    t.match(show(await visit(two, automatic('public', 'db'))), 'photo:p')
  })

t.test("giving up another host's copy of a path gives up this host's too", async t => {
  const { one, two, store, visit } = await begin(t)
  run(await visit(one, UNKEPT), 'echo p >public/photo; mkdir db; echo mine >db/rows')
  const places = [{ host: 'host-b', path: 'db', files: ['db/rows'], when: 'serving', 'seen-at': Date.now() }] as const
  store.record = { ...store.record, places, chosen: ['none'] }
  const cwd = await visit(two, automatic('public', 'db'))
  t.strictSame([show(cwd), run(cwd, 'ls db/')], ['logo:2 new:2 photo:p setup:2', ''])
})

t.test('copies with equal files of the application need no choice, whatever their releases have', async t => {
  const { one, two, visit } = await begin(t)
  const [first, second] = [await visit(one, UNKEPT), await visit(two, UNKEPT)]
  run(first, 'echo a >public/rates')
  run(second, 'echo b >public/rates')
  await t.rejects(visit(one, { version: 'early' }), /until you choose/)
  run(second, 'echo a >public/rates')
  t.equal(show(await visit(one)), 'logo:1 old:1 rates:a setup:1')
})
