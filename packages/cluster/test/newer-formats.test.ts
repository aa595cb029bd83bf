import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { silentLogger } from '@waiter/base'
import { createMemoryStore } from '@waiter/store'
import t from 'tap'
import { RECORD_FORMAT_KEY, watchRecordFormat } from '../src/group/record-format.ts'
import { AddressFile, openHost, readMembersFile } from '../src/host/index.ts'

const NEWER = /has format 2, and this release of Waiter reads formats up to 1\. A newer release wrote it/

t.test('files of a newer release are refused, and stay as they are', async t => {
  const text = '{"format":2,"something":"else"}'
  const file = join(t.testdir({ 'newer.json': text }), 'newer.json')
  for (const open of [openHost, readMembersFile, (path: string) => new AddressFile(path, silentLogger)])
    t.throws(() => open(file), { code: 'WTR_NEWER_FORMAT', message: NEWER })
  t.equal(readFileSync(file, 'utf8'), text)
})

t.test('a node notices when the cluster moves to newer records', async t => {
  const store = createMemoryStore()
  await store.compareAndSet(RECORD_FORMAT_KEY, 0, '1')
  const reported = Promise.withResolvers<string>()
  t.teardown(watchRecordFormat(store, reported.resolve, silentLogger))
  await new Promise(setImmediate)
  await store.compareAndSet(RECORD_FORMAT_KEY, 1, '2')
  t.match(await reported.promise, NEWER)
})
