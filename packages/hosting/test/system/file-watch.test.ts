import { mkdirSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { TemporaryFilesRecord } from '@waiter/applications'
import { eventually } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { Labeller } from '../../src/host/aside/labeller.ts'
import { FileWatch } from '../../src/host/kept/file-watch.ts'
import { StoreSearch } from '../../src/host/kept/store-search.ts'
import { placeHome } from '../../src/host/kept/written-places.ts'
import { defineService, FakeReleases, makeDirectory, openHost } from '../support/release-host.ts'

const HOUR_MS = 3_600_000

/** Opens the watch of a Waiter that has just started, and finds instances of an earlier one. */
async function begin(t: Test, look?: TemporaryFilesRecord['look']) {
  const releases = new FakeReleases(t)
  const release = await releases.upload({ 'server.js': "writeFileSync('sitemap.xml', pages)" })
  const { runner, prepare } = openHost(t, releases)
  const code = (await prepare(release)).workingDirectory!
  const definition = defineService(release)
  let record: TemporaryFilesRecord = { token: 'shop', user: 'ann', ...(look && { look }) }
  const notes = {
    tokenOf: () => 'shop',
    peekOwner: () => 'ann',
    readKeep: async () => undefined,
    find: () => record,
    update: async (_: unknown, change: (record: TemporaryFilesRecord) => TemporaryFilesRecord) => {
      record = change(record)
    },
    onLook: () => undefined,
  } as never
  const { host } = runner
  const labeller = new Labeller(host, notes)
  const watch = new FileWatch({ host, notes, labeller, rescue: async () => {}, findDataDirectory: () => undefined })
  const describe = (instanceId: string, startedAtMs: number, healthyAtMs: number) => {
    const sandbox = join(makeDirectory(t), instanceId)
    mkdirSync(sandbox)
    const record = { instanceId, serviceId: definition.id, startedAtMs, healthyAtMs, endedAtMs: null } as never
    return { sandbox, definition, record, running: { record, setup: { definition, sandbox }, workload: {} } as never }
  }
  const unpackedAtMs = host.directories.findCompletionMs(basename(code))!
  return { watch, code, unpackedAtMs, describe, listPlaces: () => record.places ?? [], readLook: () => record.look }
}

for (const isKnown of [true, false])
  t.test(
    `after a restart of Waiter, a file of an ended instance's start is ${isKnown ? 'no store' : 'in doubt without its record'}`,
    async t => {
      const { watch, code, unpackedAtMs, describe, listPlaces } = await begin(t)
      const nowMs = Date.now()
      const [first, second] = [
        describe('a', nowMs - 2 * HOUR_MS, nowMs - HOUR_MS),
        describe('b', nowMs - HOUR_MS / 2, nowMs + HOUR_MS),
      ]
      // The times of files are coarse, and one from the moment of unpacking counts as the release's.
      do writeFileSync(join(code, 'sitemap.xml'), 'pages')
      while (statSync(join(code, 'sitemap.xml')).ctimeMs <= unpackedAtMs + 1)
      utimesSync(join(code, 'sitemap.xml'), new Date(), new Date(nowMs + HOUR_MS / 2))
      if (isKnown) watch.remember(second)
      watch.follow(first.running)
      await watch.finish(first.running)
      t.strictSame(
        listPlaces().map(({ path, when, holds }) => [path, when, holds]),
        [isKnown ? ['sitemap.xml', 'start', undefined] : ['sitemap.xml', 'serving', 'store']],
      )
    },
  )

for (const isOfStart of [true, false])
  t.test(isOfStart ? "a page of another instance's start is no data" : 'a page of a request is data', async t => {
    const { watch, code, unpackedAtMs, describe, listPlaces } = await begin(t)
    const nowMs = Date.now()
    const { running } = describe('a', nowMs - 2 * HOUR_MS, nowMs - HOUR_MS)
    do writeFileSync(join(code, 'index.html'), 'page')
    while (statSync(join(code, 'index.html')).ctimeMs <= unpackedAtMs + 1)
    if (isOfStart) watch.remember(describe('b', nowMs - HOUR_MS / 2, nowMs + HOUR_MS))
    watch.follow(running)
    await watch.finish(running)
    t.strictSame(
      listPlaces().map(({ path, when }) => [path, when]),
      isOfStart ? [] : [['index.html', 'serving']],
    )
  })

t.test('the HOME of an ended instance does not make the leader restart a running one', async t => {
  const { watch, describe, listPlaces } = await begin(t)
  const [ended, { running }] = [describe('a', 1, 2), describe('b', 3, 4)]
  writeFileSync(join(ended.sandbox, 'notes.txt'), 'old')
  watch.follow(running)
  await watch.recall(ended.sandbox, ended)
  watch.forget(running)
  t.strictSame(
    listPlaces().map(({ path, when, isEnded }) => [path, when, isEnded]),
    [['HOME', undefined, undefined]],
  )
})

t.test('an unasked look at an adopted instance reports its HOME only after a write', async t => {
  const { sandbox, definition, record } = (await begin(t)).describe('a', 1, 2)
  writeFileSync(join(sandbox, 'notes.txt'), 'old')
  const look = (afterMs: number) =>
    placeHome({ definition, record, stores: new StoreSearch(), afterMs }, sandbox, {
      root: '',
      files: [],
      settings: '',
    })
  t.strictSame([(await look(Date.now() + HOUR_MS)).length, (await look(Date.now() - HOUR_MS)).length], [0, 1])
})

t.test('a process that adopts instances answers the look that the earlier one has left open', async t => {
  const { watch, describe, readLook } = await begin(t, { id: 'open', instances: {}, untilMs: Date.now() + HOUR_MS })
  const adopted = [describe('a', 1, 2).running, describe('b', 1, 2).running]
  for (const instance of adopted) watch.follow(instance)
  t.equal(await eventually(() => Object.values(readLook()!.instances)[0], 'the answer'), 2)
  for (const instance of adopted) watch.forget(instance)
})
