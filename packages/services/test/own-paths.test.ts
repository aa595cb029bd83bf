import { planPromotion } from '@waiter/services'
import t from 'tap'
import { complete, record } from './fixtures.ts'

t.test('a return to an earlier version leaves the application its paths, unless that version refused them', async t => {
  const latest = record({ ...complete, version: '2', 'own-paths': true })
  t.equal(planPromotion(record(complete), latest)['own-paths'], true)
  t.equal(planPromotion(record({ ...complete, 'own-paths': false }), latest)['own-paths'], false)
  t.equal(planPromotion(record(complete), record(complete))['own-paths'], undefined)
})
