import t from 'tap'
import { SHARED_PREFIXES, STORED_KINDS } from '../src/store-keys.ts'

t.test('every key belongs to at most one kind of record', async t => {
  const overlapping = STORED_KINDS.filter(one =>
    STORED_KINDS.some(other => other !== one && one.prefix.startsWith(other.prefix)),
  )
  t.strictSame(overlapping, [])
})

t.test('Redis has only what a token write changes, so that the term can fence all other records', async t => {
  t.strictSame(SHARED_PREFIXES, ['tokens/', 'token-gates/'])
})
