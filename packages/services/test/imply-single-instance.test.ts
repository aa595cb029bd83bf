import type { JsonObject, TokenRecord } from '@waiter/services'
import t from 'tap'
import { complete, config, posted, postRefused, record } from './fixtures.ts'

const DATA = { ...complete, 'data-directory': true }
const singleOf = (body: JsonObject, existing?: TokenRecord) => posted({ body, existing }).record['single-instance']

t.test('a data directory implies a single instance, unless the token asks for several', async t => {
  for (const [more, expected] of [
    [{}, true],
    [{ 'max-instances': 1 }, true],
    [{ 'single-instance': false }, false],
    [{ 'max-instances': 3 }, undefined],
    [{ 'min-instances': 2 }, undefined],
    [{ 'traffic-split': { percent: 10 } }, undefined],
    [{ 'data-directory': false }, undefined],
  ] as const)
    t.equal(singleOf({ ...DATA, ...more }), expected, JSON.stringify(more))
  const profiles = { pair: { defaults: { 'min-instances': 2 } } }
  const paired = posted({ body: { ...DATA, profile: 'pair' }, config: { ...config, profiles } })
  t.equal(paired.record['single-instance'], undefined)
  t.equal(singleOf(DATA, record(complete)), true, 'the first directory of an existing token')
})

t.test('the write says so, and the same body changes nothing afterwards', async t => {
  const first = posted({ body: DATA })
  t.match(first.body.warnings, [/gets single-instance.*set single-instance: false/])
  const again = posted({ body: DATA, existing: first.record })
  t.equal(again.kind, 'no-op')
})

t.test('a token that shares its directory keeps its instances until its owner has chosen', async t => {
  const existing = record({ ...DATA, previous: record({ ...DATA, version: 'earlier' }) })
  t.equal(singleOf({ ...DATA, maintenance: { message: 'Soon' } }, existing), undefined)
  t.equal(singleOf({ ...DATA, version: 'earlier' }, existing), undefined, 'a rollback')
  const next = { ...DATA, version: 'next' }
  t.match(postRefused({ body: next, existing }).message, /single-instance: true.*single-instance: false/)
  for (const choice of [true, false]) t.equal(singleOf({ ...next, 'single-instance': choice }, existing), choice)
  t.equal(singleOf(next, record({ ...DATA, 'max-instances': 1 })), true, 'it had only one')
})
