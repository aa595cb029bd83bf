import { join } from 'node:path'
import { silentLogger } from '@waiter/base'
import type { MemberAddress } from '@waiter/protocol'
import t from 'tap'
import { AddressBook, stampAddress } from '../src/decide/address-book.ts'
import { AddressFile } from '../src/host/address-file.ts'

function member(id: number, sinceMs: number, grpc = `host-${sinceMs}:9190`): MemberAddress {
  return { id, nodeId: `node-${id}`, hostId: 'host', grpc, raft: '', sinceMs }
}

t.test('the later address wins, until the store drops the member', async t => {
  const book = new AddressBook()
  book.setRecorded([member(1, 10)])
  t.notOk(book.learn([member(1, 9), member(1, 11, '')]), 'older and empty addresses are ignored')
  t.ok(book.learn([member(1, 11)]))
  t.strictSame(book.all, [member(1, 11)])
  book.setRecorded([member(1, 12)])
  t.strictSame(book.all, [member(1, 12)])
  book.setRecorded([])
  t.strictSame(book.all, [])
})

t.test('the file merges by the same rule, and keeps list and version over a restart', async t => {
  const path = join(t.testdir(), 'controls.json')
  const file = new AddressFile(path, silentLogger)
  file.take([member(1, 10), member(2, 10)], 5)
  file.merge([member(1, 9), member(2, 11), member(3, 1)])
  const reopened = new AddressFile(path, silentLogger)
  t.notOk(reopened.take([], 5))
  t.strictSame(reopened.all, [member(1, 10), member(2, 11), member(3, 1)])
})

t.test('a new address is later than the known one, even if the clock was set back', async t => {
  t.equal(stampAddress(member(1, 0), [member(1, 100)], 200).sinceMs, 200)
  t.equal(stampAddress(member(1, 0), [member(1, 100)], 50).sinceMs, 101)
})
