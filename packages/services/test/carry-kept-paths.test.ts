import t from 'tap'
import { carryKeptPaths } from '../src/versions/carry-kept-paths.ts'

t.test('a rollback with auto-keep takes the wider of two nested paths', async t => {
  const carry = (earlier: string[], latest: string[]) =>
    carryKeptPaths({ release: 'one', keep: earlier }, { 'auto-keep': true, keep: latest }).keep
  t.strictSame(carry(['var/db'], ['var']), ['var'])
  t.strictSame(carry(['var'], ['var/db', 'up']), ['up', 'var'])
})

t.test(
  'a rollback keeps the single-instance that a database has brought, unless the version asks for several',
  async t => {
    const chosen = (isSingle: boolean) => ({
      keep: ['var'],
      'single-instance': isSingle,
      'automatic-keys': { 'single-instance': isSingle },
    })
    const carry = (more: object) =>
      carryKeptPaths({ release: 'one', ...chosen(false), ...more }, { 'auto-keep': true, ...chosen(true) })[
        'single-instance'
      ]
    t.strictSame([carry({}), carry({ 'max-instances': 4 })], [true, false])
  },
)
