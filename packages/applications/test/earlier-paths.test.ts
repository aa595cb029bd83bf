import t from 'tap'
import { addPlaces, describeTemporaryFiles } from '../src/data/temporary-files.ts'
import { preferEarlierPaths, widenToEarlierPath } from '../src/data/written-files.ts'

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

t.test('a named path widens to the earlier kept path that contains it', async t => {
  t.equal(widenToEarlierPath('var/db', ['HOME', 'var'], ['HOME']), 'var')
  t.equal(widenToEarlierPath('var', ['var/db'], []), 'var', 'it never narrows')
  t.equal(widenToEarlierPath('conf.d/', ['conf.d'], []), 'conf.d/')
  t.equal(widenToEarlierPath('var/db', ['var'], ['var/up']), 'var/db', 'no kept path may contain another')
  t.equal(widenToEarlierPath('var/db', ['var/db', 'var'], []), 'var/db', 'the owner has given var up')
})
