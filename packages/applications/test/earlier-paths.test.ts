import t from 'tap'
import { addPlaces, describeTemporaryFiles } from '../src/data/temporary-files.ts'
import { preferEarlierPaths } from '../src/data/written-files.ts'

t.test('a suggested path gives way to those that the data directory already has', async t => {
  t.strictSame(preferEarlierPaths('var', ['var/db', 'var/up', 'HOME']), ['var/db', 'var/up'])
  t.strictSame(preferEarlierPaths('var/db', ['var']), ['var'])
  t.strictSame(preferEarlierPaths('variants', ['var']), ['variants'])
})

t.test('a notice offers no path that would stop the token from starting', async t => {
  const taken = ['var/db', 'data'].map(path => ({ path, copy: 'none', newest: true }))
  const seen = [
    { path: 'var', files: ['var/db/a', 'var/up/b'] },
    { path: 'data/new', files: ['data/new/c'] },
  ]
  const { places } = addPlaces({ taken }, seen, { host: 'a', nowMs: 1 })
  t.equal(describeTemporaryFiles('shop', places!, undefined)?.command, 'waiter data keep shop data var/db var/up')
})
