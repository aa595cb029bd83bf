import { silentLogger } from '@waiter/base'
import { createMemoryStore } from '@waiter/store'
import { createRecorder } from '@waiter/testkit'
import t from 'tap'
import { keyOfMember, MemberRecords } from '../src/group/member-records.ts'

const RECORD = { node: 'n', host: 'h', grpc: '', raft: '', 'since-ms': 0, release: '', 'is-forced': false }

t.test(
  'member records are reported after the whole listing and after each change, without unknown formats',
  async t => {
    const store = createMemoryStore()
    const add = (id: number, state: string) =>
      store.compareAndSet(keyOfMember(id), 0, JSON.stringify({ ...RECORD, state }))
    await add(10, 'member')
    await add(2, 'joining')
    await add(3, 'unknown')
    const seen = createRecorder<string>()
    const report = () => seen.push(`${records.all.map(({ id }) => id)} at ${records.version}`)
    const records: MemberRecords = new MemberRecords(store, report, silentLogger)
    const running = records.run()
    await seen.waitForCount(1)
    await add(4, 'member')
    await store.compareAndSet(keyOfMember(10), 1, undefined)
    await seen.waitForCount(3)
    records.stop()
    await running
    t.strictSame(seen.items, ['2,10 at 3', '2,4,10 at 4', '2,4 at 5'])
  },
)
