import t from 'tap'
import { carryKeptPaths } from '../src/versions/carry-kept-paths.ts'

t.test('a rollback with auto-keep takes the wider of two nested paths', async t => {
  const carry = (earlier: string[], latest: string[]) =>
    carryKeptPaths({ release: 'one', keep: earlier }, { 'auto-keep': true, keep: latest }).keep
  t.strictSame(carry(['var/db'], ['var']), ['var'])
  t.strictSame(carry(['var'], ['var/db', 'up']), ['up', 'var'])
})
