import type { JsonObject } from '@waiter/documents'
import t from 'tap'
import { applyRuling } from '../src/deploy/keys/rule.ts'
import { keepVolumes } from '../src/deploy/keys/volumes.ts'
import { FACTS } from './support/tokens.ts'

function deploy(volumes: readonly string[], stored: JsonObject, given: JsonObject = {}) {
  const before = { ...stored, ...given }
  const ruling = keepVolumes({ ...FACTS, stored, built: { version: '1', reference: 'shop', volumes } }, before)
  return { body: applyRuling(before, ruling), told: ruling.notes?.join('\n') }
}

t.test('a new token keeps the VOLUMEs that are no caches', async t => {
  const { body, told } = deploy(['/data/', '/tmp', '/var/run', '/var/log'], {})
  t.strictSame(body, { keep: ['/data'], 'data-directory': true, 'single-instance': true })
  t.notMatch(told, /lost/)
  t.strictSame(deploy(['/tmp'], {}), { body: {}, told: '' })
})

t.test('each VOLUME that is not kept is named, unless keep is empty', async t => {
  const warning = /VOLUME \/data are lost.*waiter data keep shop \/data$/
  for (const given of [{ 'max-instances': 2 }, { 'data-directory': false }, { keep: ['/other'] }]) {
    const { body, told } = deploy(['/data'], {}, given)
    t.strictSame(body, given)
    t.match(told, warning)
  }
  t.match(deploy(['/a', '/a/b'], {}), { body: { keep: ['/a/b'] }, told: /VOLUME \/a are lost[^:]*$/ })
  for (const keep of [[], ['/data']]) t.equal(deploy(['/data'], { keep }).told, '')
})

t.test('the owner of an existing token must choose whether its VOLUMEs are kept', async t => {
  t.throws(() => deploy(['/data'], { image: 'a' }), /waiter data keep shop \/data\n.*keep: \[\]/s)
  t.strictSame(deploy(['/data'], { image: 'a', keep: [] }).body, { image: 'a', keep: [] })
  t.strictSame(deploy(['/tmp'], { image: 'a' }).body, { image: 'a' })
})
