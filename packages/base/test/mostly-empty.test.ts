import { NO_ENTRIES, NO_MEMBERS, withEntry, withMember, withoutEntry, withoutMember } from '@waiter/base'
import t from 'tap'

t.test('the shared empty map and set stay empty, and replace one that becomes empty', async t => {
  const map = withEntry(withEntry(NO_ENTRIES, 'a', 1), 'b', 2)
  const set = withMember(withMember(NO_MEMBERS, 'a'), 'b')
  t.strictSame([NO_ENTRIES.size, NO_MEMBERS.size], [0, 0])
  t.strictSame([[...withoutEntry(map, 'a')], [...withoutMember(set, 'a')]], [[['b', 2]], ['b']])
  t.equal(withoutEntry(map, 'b'), NO_ENTRIES)
  t.equal(withoutMember(set, 'b'), NO_MEMBERS)
})
