import { execFileSync } from 'node:child_process'
import {
  chownSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import { eventually } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { type PendingStart, runStartSteps } from '../../../drivers/src/process/start-steps.ts'
import { openScheduler } from '../../../drivers/test/support/open.ts'
import { HostAside } from '../../src/host/aside/host-aside.ts'
import { KeepStep } from '../../src/host/kept/keep-step.ts'
import { listFixed } from '../../src/host/kept/list-fixed.ts'
import { DirectoryUpkeep } from '../../src/host/releases/directory-upkeep.ts'
import { StepFiles } from '../../src/host/releases/step-files.ts'
import { UnpackStep } from '../../src/host/releases/unpack-step.ts'
import { defineService, FakeReleases, makeDirectory, openHost } from '../support/release-host.ts'

const identity = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : null
const FIXED = { 'fixed-directory': true }
const NOTES = {
  tokenOf: () => 'shop',
  peekKeep: () => undefined,
  find: () => undefined,
  read: async () => undefined,
  update: async () => undefined,
}

const run = (cwd: string, command: string): string =>
  execFileSync('sh', ['-ec', command], { cwd, encoding: 'utf8', ...identity })

async function begin(t: Test, dataName = 'data') {
  const releases = new FakeReleases(t)
  const [one, two] = [await releases.upload({ code: '1' }), await releases.upload({ code: '2', 'wiki/shipped': 's' })]
  const { runner, dataDir } = openHost(t, releases, { findIdentity: async () => identity })
  const { directories } = runner.host
  const dataDirectory = join(makeDirectory(t), dataName)
  mkdirSync(dataDirectory)
  if (identity !== null) chownSync(dataDirectory, identity.uid, identity.gid)
  const define = (release: string, keys: object = {}) => {
    const { core, effective, ...rest } = defineService(release)
    const { id = rest.id, ...given } = keys as { id?: string }
    const env = { ...core.env, WAITER_PRIVATE_OWNER: 'ann' }
    const own = { keep: ['up'], 'single-instance': true, env, ...given }
    return { ...rest, id, core: { ...core, ...own }, effective: { ...effective, ...own } }
  }
  const shutDown = async (release: string): Promise<void> => {
    await runner.close()
    await new KeepStep(runner.host, dataDir, NOTES as never).rescue(define(release), dataDirectory)
  }
  const prepare = async (
    release: string,
    keys: object = {},
    kind: Partial<PendingStart> = { isInstance: true },
    step = new KeepStep(runner.host, dataDir, NOTES as never),
  ) => {
    const definition = define(release, keys)
    const data = { appliesTo: () => true, prepare: async () => ({ dataDirectory }) }
    const steps = [runner.startStep, data, step]
    const additions = await runStartSteps(
      steps.filter(step => step.appliesTo(definition)),
      { definition, identity, ...kind },
    )
    // The times of files lag by a tick of the kernel. A write in that tick would look like a file of the release.
    const [readyMs, clockFile] = [Date.now() + 1, join(dataDir, 'clock')]
    const readFileClock = () => {
      writeFileSync(clockFile, 'x')
      return statSync(clockFile).ctimeMs
    }
    await eventually(() => readFileClock() > readyMs || undefined, 'the next tick', { everyMs: 1 })
    return additions
  }
  const start = async (...args: Parameters<typeof prepare>) => (await prepare(...args)).workingDirectory!
  const removeReleases = async (): Promise<void> => {
    while (directories.listByUse().length > 0) await new DirectoryUpkeep(runner.host, async () => true).sweep()
  }
  const readAside = async (path: string) =>
    (await directories.aside.records.all()).flatMap(({ id, version }) => {
      const file = join(directories.aside.pathOf(id), path)
      return existsSync(file) && !existsSync(join(directories.aside.pathOf(id), 'code'))
        ? [[readFileSync(file, 'utf8'), version]]
        : []
    })
  const aside = new HostAside(runner.host, dataDir, NOTES as never)
  const list = (scope = {}) => aside.listAside('shop', ['ann'], scope)
  return {
    one,
    two,
    list,
    define,
    prepare,
    start,
    shutDown,
    removeReleases,
    readAside,
    dataDir,
    dataDirectory,
    directories,
    host: runner.host,
  }
}

t.test('a path through an earlier release leads to the kept files for as long as they exist', async t => {
  const { one, two, start, removeReleases, directories, dataDirectory } = await begin(t)
  const first = await start(one, { keep: undefined })
  run(first, 'mkdir up; printf a >up/db')
  const append = `printf b >>${first}/up/db; cat up/db`
  t.equal(run(await start(two), append), 'ab', 'although that release did not keep the path')
  await removeReleases()
  t.ok(lstatSync(first).isSymbolicLink())
  t.equal(run(await start(two), append), 'abb')
  rmSync(first)
  t.equal(run(await start(two, FIXED), append), 'abbb', 'a new host learns the path from the data directory')
  t.equal(run(await start(one), 'cat code up/db'), '1abbb', 'a rollback gets its own code')
  await removeReleases()
  t.equal(directories.signposts.sweep(Number.MAX_SAFE_INTEGER).size, 2)
  rmSync(dataDirectory, { recursive: true })
  directories.signposts.sweep(Number.MAX_SAFE_INTEGER)
  t.strictSame(
    [lstatSync(first, { throwIfNoEntry: false }), readdirSync(join(directories.root, 'current'))],
    [undefined, []],
  )
})

t.test('only an owner begins a fixed directory at a hidden path, but one that is there goes on', async t => {
  const CHOSEN = { ...FIXED, 'automatic-keys': FIXED }
  const asked = await begin(t, '.data')
  t.equal(await asked.start(asked.one, FIXED), join(asked.dataDirectory, 'waiter-app'))
  const [hidden, open] = [await begin(t, '.data'), await begin(t)]
  const first = await hidden.start(hidden.one, CHOSEN)
  t.notMatch(run(first, 'pwd -P; printf a >up/db'), '/.')
  t.equal(await hidden.start(hidden.one, CHOSEN, { isExclusive: true }), first, 'a task sees the same files')
  t.equal(run(await hidden.start(hidden.two, CHOSEN), `cat code up/db ${first}/up/db`), '2aa')
  t.strictSame(readdirSync(hidden.dataDirectory), ['.kept'])
  const task = await hidden.prepare(hidden.two, CHOSEN, { isExclusive: true })
  const packing = `TAR_OPTIONS='${task.environment?.['TAR_OPTIONS']}' tar cf - up | tar xOf - up/db`
  t.equal(run(task.workingDirectory!, packing), 'a', 'a backup has the files, and not the link')

  run(await open.start(open.one, FIXED), 'printf b >up/db')
  rmSync(hidden.dataDirectory, { recursive: true })
  renameSync(open.dataDirectory, hidden.dataDirectory)
  const fixed = await hidden.start(hidden.two, CHOSEN)
  t.strictSame([fixed, run(fixed, 'cat code up/db')], [join(hidden.dataDirectory, 'waiter-app'), '2b'])
})

t.test('a token starts and rolls back after somebody has removed its release directories', async t => {
  const { one, two, start } = await begin(t)
  for (const release of [await start(one), await start(two)]) rmSync(release, { recursive: true })
  t.equal(run(await start(two), 'cat code'), '2')
  t.equal(run(await start(one), 'cat code'), '1')
})

for (const [where, keys] of Object.entries({ 'release directory': {}, 'fixed directory': FIXED }))
  t.test(`a list without the tools of a ${where} suggests the same paths`, async t => {
    const { one, start, list } = await begin(t)
    const files = ['.waiter-kept/old%%before/a', 'a.db', 'venv', 'web/node_modules/b', 'node_modules/c']
    const write = files.map(file => `mkdir -p $(dirname ${file}); printf x >${file}`).join('; ')
    run(await start(one, keys), write)
    const [all, some] = [(await list())[0]!.content, (await list({ skipsTools: true }))[0]!.content]
    t.strictSame(some.examples.toSorted(), ['a.db', 'old/a', 'venv', 'web/node_modules/b'])
    t.strictSame([all.files, all.keep], [files.length, some.keep])
  })

t.test('a replaced link is rescued while the host stops', async t => {
  const { one, start, shutDown, dataDirectory } = await begin(t)
  run(await start(one), 'rm up; mkdir up; printf a >up/db')
  await shutDown(one)
  t.equal(run(dataDirectory, 'cat .kept/up/up/db'), 'a')
})

t.test('a replaced link is rescued once from a release that was set aside first, as after a loss of power', async t => {
  const { one, start, removeReleases, list, readAside } = await begin(t)
  const keys = { keep: ['up', 'etc/a.json'] }
  run(await start(one, keys), 'printf a >up/a; printf old >etc/a.json')
  run(await start(one, keys), 'rm up etc/a.json; mkdir up; printf b >up/b; printf new >etc/a.json')
  await removeReleases()
  await list()
  t.equal(run(await start(one, keys), 'cat up/* etc/a.json; printf later >etc/a.json'), 'abnew')
  t.strictSame((await readAside('etc/a.json')).map(([text]) => text).sort(), ['new', 'old'])
  t.equal(run(await start(one, keys), 'cat etc/a.json'), 'later')
})

t.test('a release that was set aside gives the first copy, and gets a link although it was unpacked again', async t => {
  const { one, two, start, removeReleases, list } = await begin(t)
  run(await start(one), 'mkdir wiki more; printf a >wiki/db; printf a >more/db')
  await removeReleases()
  await list()
  const first = await start(one)
  run(first, 'mkdir more; printf stub >more/db')
  t.equal(run(await start(two, { keep: ['wiki'] }), `cat wiki/db wiki/shipped ${first}/wiki/db`), 'asa')
  await t.rejects(start(two, { keep: ['more'] }), /until you choose the copy of more/)
})

t.test("a HOME that was set aside gives the first copy, unless it is a cache, a task's or another owner's", async t => {
  const { one, start, directories, dataDirectory } = await begin(t)
  const origin = { place: 'home', token: 'shop', owner: 'ann', user: 'ann', except: ['stdout'] } as const
  const homes = { db: {}, 'x.log': {}, task: { except: undefined }, other: { owner: 'bob' } }
  for (const [file, facts] of Object.entries(homes)) {
    run(dataDirectory, `mkdir -p home; printf a >home/${file}`)
    await directories.aside.take(join(dataDirectory, 'home'), { ...origin, ...facts })
  }
  await start(one, { keep: ['HOME'] })
  t.strictSame(readdirSync(join(dataDirectory, 'waiter-home')), ['db'])
})

t.test('the unkept files of a fixed directory are listed after a rollback, and keep their id', async t => {
  const { one, two, start, list } = await begin(t)
  run(await start(two, FIXED), 'mkdir tmp; printf a | tee up/db tmp/note')
  await start(one, { keep: undefined })
  const read = async () => (await list()).map(({ id, state, owner, content }) => [id, state, owner, content.examples])
  const id = (await list())[0]?.id
  t.strictSame(await read(), [[id, 'in-place', 'ann', ['tmp/note']]])
  await start(one, FIXED)
  t.strictSame(await read(), [[id, 'set-aside', 'ann', ['tmp/note']]])
})

t.test('a directory that a change of code has set aside can be kept afterwards', async t => {
  const { one, two, start } = await begin(t)
  run(await start(one, FIXED), 'mkdir -p more/deep; printf a >more/deep/db')
  await start(two, FIXED)
  t.equal(run(await start(two, { ...FIXED, keep: ['up', 'more'] }), 'cat more/deep/db'), 'a')
})

t.test('a path through the fixed directory leads to files that a process outside it has begun to keep', async t => {
  const { one, two, start } = await begin(t)
  const fixed = await start(two, FIXED)
  run(fixed, 'printf a >wiki/db')
  const append = (file: string): string => `printf b >>${fixed}/${file}; cat ${file} ${fixed}/code`
  t.equal(run(await start(one, { keep: ['up', 'wiki'] }), append('wiki/db')), 'ab2', 'a version without the key')
  const keys = { ...FIXED, keep: ['up', 'wiki', 'var/db'] }
  t.equal(run(await start(one, keys, { isReleaseStep: true }), append('var/db/rows')), 'b2', 'a release step')
  t.equal(run(await start(one, keys), 'cat code wiki/db wiki/shipped var/db/rows'), '1absb')
})

t.test('a written file in a fixed directory still counts as written when its release keeps a further path', async t => {
  const { one, start, dataDirectory } = await begin(t)
  const listWritten = async () =>
    (await listFixed(dataDirectory, Number.MAX_SAFE_INTEGER))
      .filter(file => file.isNewerThanCode)
      .map(file => file.path)
  const fixed = await start(one, FIXED)
  run(fixed, 'printf a >other')
  await start(one, { ...FIXED, keep: ['up', 'more'] })
  t.strictSame(await listWritten(), ['other'])
  const release = await start(one, FIXED, { isReleaseStep: true })
  run(dataDirectory, 'touch -d "2 hours ago" .kept/%%code')
  run(release, 'touch -d "1 hour ago" code')
  await start(one, { ...FIXED, keep: ['up', 'more', 'last'] })
  t.strictSame(await listWritten(), ['other'], 'a file of a release that was unpacked later is no data')
})

t.test(
  'a file that a task has unpacked into a fixed directory counts as written, although its time is old',
  async t => {
    const { one, start, dataDirectory } = await begin(t)
    run(await start(one, FIXED), 'mkdir photos; touch -d 2020-01-01 photos/a; chmod 600 code')
    const files = await listFixed(dataDirectory, Number.MAX_SAFE_INTEGER)
    t.strictSame(
      files.filter(file => file.isNewerThanCode).map(file => file.path),
      ['photos/a'],
    )
  },
)

t.test('the list of a fixed directory names the paths to keep, although no instance has had a look', async t => {
  const { two, start, list } = await begin(t)
  run(
    await start(two, FIXED),
    'mkdir photos; echo p >photos/a.png; echo restored >wiki/shipped; touch -d 2020-01-01 */*',
  )
  t.strictSame(
    (await list()).flatMap(({ content }) => content.keep),
    ['photos', 'wiki'],
  )
})

t.test('the list of a fixed directory whose times are lost names no code to keep', async t => {
  const { two, start, list } = await begin(t)
  run(await start(two, FIXED), 'touch -d 2020-01-01 code wiki/shipped; mkfifo pipe')
  t.strictSame(
    (await list()).flatMap(({ content }) => content.keep),
    [],
  )
})

t.test('only a process that runs alone changes the code of a fixed directory', async t => {
  const { one, two, start, readAside, dataDirectory } = await begin(t)
  const fixed = await start(one, { ...FIXED, version: 'first' })
  run(fixed, 'test ! -L up; printf a >up/db; mkdir more; printf b >more/db; printf c >other')
  const unkept = await listFixed(dataDirectory, Number.MAX_SAFE_INTEGER)
  t.strictSame(unkept.map(({ path }) => path).sort(), ['code', 'more/db', 'other'])
  t.match(
    unkept.filter(file => !file.isNewerThanCode),
    { length: 1, 0: { path: 'code' } },
  )
  for (const kind of [{}, { isReleaseStep: true }])
    t.equal(run(await start(two, FIXED, kind), `cat code up/db ${fixed}/code`), '2a1')
  t.equal(await start(one, FIXED, {}), fixed)
  t.equal(await start(two, { ...FIXED, keep: ['up', 'more'] }, { isExclusive: true }), fixed)
  t.equal(run(fixed, 'test ! -e other; cat code up/db more/db'), '2ab')
  t.strictSame(await readAside('other'), [['c', 'first']])
  t.equal(run(await start(two, { ...FIXED, keep: ['up', 'other'] }), 'cat other'), 'c', 'it can be kept afterwards')
})

t.test('with several instances, the code changes only when no other version runs or is about to', async t => {
  const { one, two, define, prepare, start, dataDir } = await begin(t)
  const [first, second] = ['first', 'second'].map(id => ({ ...FIXED, 'single-instance': false, id }))
  const request = (requested: number): void => {
    mkdirSync(join(dataDir, 'instances/first'), { recursive: true })
    const service = { definition: define(one, first), requested }
    writeFileSync(join(dataDir, 'instances/first/service.json'), JSON.stringify(service))
  }
  request(1)
  const fixed = await start(one, first)
  run(fixed, 'test ! -L up; printf a >up/db')
  const beside = await prepare(two, second)
  t.strictSame(
    [beside.extra, run(beside.workingDirectory!, `cat code up/db ${fixed}/code`)],
    [{ 'awaits-directory': 'first' }, '2a1'],
  )
  request(0)
  const { workingDirectory, extra } = await prepare(two, second)
  t.strictSame([workingDirectory, extra, run(fixed, 'cat code up/db')], [fixed, {}, '2a'])
})

t.test('a release that was set aside before anything was kept leads to the kept files, too', async t => {
  const { one, two, start, removeReleases } = await begin(t)
  const first = await start(one, { keep: undefined })
  run(first, 'mkdir up; printf a >up/db')
  await removeReleases()
  t.equal(run(await start(two), `printf b >up/db; cat ${first}/up/db`), 'b')
})

t.test('a link that a release step has replaced is rescued once, and what it overwrites is set aside', async t => {
  const { one, start, host, removeReleases, readAside } = await begin(t)
  run(
    await start(one, FIXED, { isReleaseStep: true }),
    'printf old >up/db; rm up; mkdir up; printf step | tee up/db made',
  )
  const [files, code] = [new StepFiles(host), { token: 'shop', owner: 'ann', user: 'ann', release: one }]
  let release: string | undefined
  while (release === undefined)
    ({ release } = (await files.keep({ id: 'step', place: '' }, code)) as { release?: string })
  t.equal(run(await start(release, FIXED), 'cat made up/db; printf later >up/db'), 'stepstep')
  t.strictSame(await readAside('up/db'), [['old', undefined]])
  await removeReleases()
  t.equal(run(await start(release, FIXED), 'cat up/db'), 'later')
})

t.test(
  'a link in place of .kept shows no name that the user cannot read',
  { skip: identity === null && 'needs root' },
  async t => {
    const { one, start, dataDirectory } = await begin(t)
    const closed = join(makeDirectory(t), 'closed')
    mkdirSync(join(closed, 'up%invoices'), { recursive: true, mode: 0o700 })
    symlinkSync(closed, join(dataDirectory, '.kept'))
    await t.rejects(start(one), /EACCES/)
  },
)

t.test('a choice among copies ends the pause after a slow attempt', async t => {
  const { one, start, host, dataDir } = await begin(t)
  const record = { places: [{ host: 'another', path: 'up', files: ['up/a'] }], chosen: [] as string[] }
  let nowMs = 0
  const clock = { nowMs: () => nowMs, schedule: () => () => undefined }
  const read = async () => {
    nowMs += 20_000
    return record
  }
  const step = new KeepStep({ ...host, clock } as never, dataDir, { ...NOTES, read, find: () => record } as never)
  await t.rejects(start(one, {}, undefined, step), /until you choose/)
  record.chosen = ['none']
  t.equal(run(await start(one, {}, undefined, step), 'ls up/; cat code'), '1')
})

for (const keys of [{}, FIXED])
  t.test(`a kept path can be widened and narrowed with ${JSON.stringify(keys)}`, async t => {
    const { one, two, start } = await begin(t)
    const [narrow, wide] = [
      { ...keys, keep: ['wiki/db'] },
      { ...keys, keep: ['wiki'] },
    ]
    const several = { 'single-instance': false }
    run(await start(one, narrow), 'printf a >wiki/db/rows; printf p >wiki/page')
    await t.rejects(start(two, { ...wide, ...several }), /only while no other process/)
    t.equal(run(await start(two, wide), 'printf b >>wiki/db/rows; cat wiki/db/rows wiki/page'), 'abp')
    t.equal(run(await start(one, { ...narrow, ...several }), 'printf c >>wiki/db/rows; cat wiki/db/rows'), 'abc')
    t.equal(run(await start(two, narrow), 'printf d >>wiki/db/rows; cat wiki/db/rows wiki/shipped'), 'abcds')
    t.equal(run(await start(two, wide), 'cat wiki/db/rows wiki/page'), 'abcdp')
  })

const [NARROW, WIDE] = [{ keep: ['wiki/db'] }, { keep: ['wiki'] }]

t.test('a path that was stored during a rollback leads to the kept files once they are kept again', async t => {
  const { one, two, start, list } = await begin(t)
  run(await start(two), 'printf a >up/db')
  const unkept = await start(one, { keep: undefined })
  run(unkept, 'mkdir up; printf b >up/other')
  t.equal(run(await start(two), `cat ${unkept}/up/db`), 'a')
  t.match(await list(), [{ content: { examples: ['up/other'] } }])
})

t.test('the links of a narrower path do no harm after it was widened', async t => {
  const { one, two, start, dataDirectory } = await begin(t)
  const first = await start(one, NARROW)
  run(first, `printf a >wiki/db/a; tar cf ${dataDirectory}/links.tar wiki`)
  run(await start(two, WIDE), `printf p >wiki/page; tar xf ${dataDirectory}/links.tar`)
  run(first, 'rm wiki/db; mkdir wiki/db; printf b >wiki/db/b')
  const second = await start(two, WIDE)
  await start(two, NARROW, {})
  t.equal(run(second, 'cat wiki/db/* wiki/page'), 'abp')
})

t.test('a narrower path that cannot get its files does not start, and the wider one starts again', async t => {
  const { one, start, dataDirectory } = await begin(t)
  run(await start(one, WIDE), 'mkdir wiki/db; printf a >wiki/db/a; ln -s db wiki/latest')
  await t.rejects(start(one, { keep: ['wiki/latest'] }), /symbolic link/)
  if (identity !== null) {
    chownSync(join(dataDirectory, '.kept/wiki/wiki/db'), 0, 0)
    await t.rejects(start(one, NARROW), /EACCES/)
  }
  run(dataDirectory, 'mv .kept/wiki/wiki big; ln -s "$PWD/big" .kept/wiki/wiki')
  await t.rejects(start(one, { keep: ['wiki/latest'] }), /has kept wiki before/)
  t.equal(run(await start(one, WIDE), 'cat wiki/latest/a'), 'a')
})

t.test('a fixed directory gets the code around a path that a release step has narrowed', async t => {
  const { two, start } = await begin(t)
  run(await start(two, { ...WIDE, ...FIXED }), 'mkdir wiki/db')
  await start(two, { ...NARROW, ...FIXED }, { isReleaseStep: true })
  t.equal(run(await start(two, { ...NARROW, ...FIXED }), 'cat wiki/shipped'), 's')
})

t.test("code that comes ahead of a move leaves a deleted token's last save in its directory", async t => {
  const { one, start, host, dataDir, dataDirectory } = await begin(t)
  run(await start(one, { keep: ['db.json'] }), 'printf first >db.json; printf last >new; mv new db.json')
  Object.assign(host, { listFormerData: () => [basename(dataDirectory)] })
  const startSteps = [new KeepStep(host, dataDir, NOTES as never).formerStep, new UnpackStep(host)]
  const { scheduler } = await openScheduler(t, { startSteps, findIdentity: async () => identity })
  await scheduler.prefetch(defineService(one))
  t.equal(run(dataDirectory, 'cat .kept/db.json/db.json'), 'last')
})

const choosing = (record: object) => ({ ...NOTES, read: async () => ({ chosen: ['all'], ...record }) }) as never

for (const where of ['in place', 'set aside', 'partly set aside'])
  t.test(`copies that are ${where} give each file as it was last written`, async t => {
    const { one, two, start, removeReleases, host, dataDir } = await begin(t)
    const write = (name: string, text: string, day: number): string =>
      `printf ${text} >wiki/${name}; touch -d "+${day} day" wiki/${name}`
    const first = await start(one, { keep: undefined })
    run(first, `mkdir wiki; ${write('shipped', 'edited', 1)}; ${write('a', 'new', 3)}; ${write('b', 'old', 1)}`)
    if (where === 'partly set aside') await removeReleases()
    run(
      await start(two, { keep: undefined }),
      `${write('a', 'old', 2)}; ${write('b', 'new', 2)}; ${write('c', 'c', 2)}`,
    )
    if (where === 'set aside') await removeReleases()
    const kept = await start(two, { keep: ['wiki'] }, undefined, new KeepStep(host, dataDir, choosing({})))
    t.equal(run(kept, 'cd wiki; cat shipped a b c'), 'editednewnewc')
  })

t.test("the leader's choice leaves no data behind on another host", async t => {
  const { one, two, start, host, dataDir } = await begin(t)
  run(await start(one, { keep: undefined }), 'mkdir up; printf a >up/a')
  const keep = (when: string | undefined) => {
    const places = [{ host: 'far', path: 'up', files: ['up/b'], when, 'seen-at': Date.now() }]
    return start(two, {}, undefined, new KeepStep(host, dataDir, choosing({ places })))
  }
  for (const when of ['serving', undefined]) await t.rejects(keep(when), /one on the host far/)
  t.equal(run(await keep('each-start'), 'cat up/a'), 'a')
})

t.test("the link that a move has left does not lead a new token into a deleted one's data", async t => {
  const { one, two, start, host, dataDirectory } = await begin(t)
  run(await start(one, { keep: undefined }), 'mkdir up; printf a >up/a')
  await start(two)
  Object.assign(host, { listFormerData: () => [basename(dataDirectory)] })
  t.equal(run(await start(one, { keep: undefined }), 'mkdir -p up; printf b >up/b; ls up'), 'b\n')
  t.equal(run(dataDirectory, 'ls .kept/up/up'), 'a\n')
})
