import { addPlaces, type SeenPlace, type TemporaryFilesRecord, temporaryFilesKeyOf } from '@waiter/applications'
import { silentLogger, updateRecord, WorkQueue } from '@waiter/base'
import { createServicesConfig, STORE_PREFIXES } from '@waiter/services'
import { createMemoryStore } from '@waiter/store'
import { StoreMirror } from '@waiter/store/port'
import { VirtualClock } from '@waiter/testkit/clock'
import t, { type Test } from 'tap'
import { FileKeeper } from '../../src/files/file-keeper.ts'

const TOKEN = { owner: 'ann', 'run-as-user': 'ann', release: 'r1', 'auto-keep': true, 'min-instances': 0 }
const TENANT = { token: 'list', user: 'ann' }
const UPLOADS: SeenPlace = { path: 'up', files: ['up/a'], when: 'serving', source: 'r1' }

/** One version serves on the hosts `a` and `b`, which have just answered a look and found nothing. */
async function serveOnTwoHosts(t: Test) {
  const [clock, store, end] = [new VirtualClock(), createMemoryStore(), new AbortController()]
  const [log, signal] = [silentLogger, end.signal]
  t.teardown(() => end.abort())
  const on = (host: string) => ({ reported: { state: 'healthy', healthyAtMs: 1, extra: { 'fleet/host-id': host } } })
  const instances = new Map(['a', 'b'].map(host => [host, on(host)]))
  const service = {
    id: 'one',
    definition: { id: 'one', core: TOKEN },
    references: { tokenNames: ['list'] },
    obstacles: { lockWait: null },
    loads: { waiting: 0 },
    requested: 2,
    healthyCount: 2,
    instances,
    staying: () => [...instances.values()],
  }
  const state = {
    clock,
    log,
    signal,
    scheduler: {},
    services: new Map([['one', service]]),
    options: { store, services: createServicesConfig() },
    touch: () => undefined,
    openQueue: options => new WorkQueue({ ...options, clock, signal }),
    openMirror: options => new StoreMirror({ ...options, store, log }),
  }
  const tokens = { findLive: () => TOKEN, findRollout() {}, findServing: () => service, servicesOf: () => [service] }
  const read = async (key: string) => JSON.parse((await store.get(key))!.value)
  const write = async (key: string, change) => {
    await updateRecord({
      store,
      key,
      update: text => JSON.stringify(change(text && JSON.parse(text))),
      busy: 'give-up',
    })
    await clock.advance(10)
  }
  /** A host stores what it has seen. With `isAnswer`, that answers the latest look. */
  const report = (host: string, places: readonly SeenPlace[], isAnswer: boolean) =>
    write(temporaryFilesKeyOf(TENANT), (record: TemporaryFilesRecord) => ({
      ...addPlaces(record, places, { host, nowMs: clock.wallMs() }),
      ...(isAnswer && { look: { ...record.look, instances: { ...record.look!.instances, [host]: 1 } } }),
    }))
  await write(`${STORE_PREFIXES.tokens}list`, () => TOKEN)
  const keeper = new FileKeeper(state, tokens)
  void keeper.run(Promise.resolve())
  keeper.review(service)
  keeper.prepare(service, 1, 2)
  await clock.advance(10)
  for (const host of instances.keys()) await report(host, [], true)
  return { report, readKeep: async () => (await read(`${STORE_PREFIXES.tokens}list`)).keep }
}

for (const [story, ofOtherHost, keep] of [
  ['is kept if the other host has none', [], ['up']],
  ['is not tied to that host if the other has data too', [UPLOADS], undefined],
] as const)
  t.test(`data that a host reports right after a look ${story}`, async t => {
    const { report, readKeep } = await serveOnTwoHosts(t)
    await report('a', [UPLOADS], false)
    t.equal(await readKeep(), undefined, 'the leader first asks again')
    await report('a', [UPLOADS], true)
    await report('b', ofOtherHost, true)
    t.strictSame(await readKeep(), keep)
  })
