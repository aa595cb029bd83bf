import t from 'tap'
import { createStoreSealer } from '../src/store-sealer.ts'

t.test('a sealed text opens only with its secret, purpose and context', async t => {
  const sealed = createStoreSealer(['old'], 'keys').seal('text', 'here')
  t.equal(createStoreSealer(['new', 'old'], 'keys').open(sealed, 'here'), 'text')
  t.equal(createStoreSealer(['new'], 'keys').open(sealed, 'here'), undefined)
  t.equal(createStoreSealer(['old'], 'other').open(sealed, 'here'), undefined)
  t.equal(createStoreSealer(['old'], 'keys').open(sealed, 'there'), undefined)
})

t.test('renewal moves a text to the newest secret once, and keeps what it cannot open', async t => {
  const sealed = createStoreSealer(['old'], 'keys').seal('', 'here')
  const [rotating, rotated] = [createStoreSealer(['new', 'old'], 'keys'), createStoreSealer(['new'], 'keys')]
  const renewed = rotating.renew(sealed, 'here')
  t.equal(rotated.open(renewed, 'here'), '')
  t.equal(rotating.renew(renewed, 'here'), renewed)
  t.equal(rotated.renew(sealed, 'here'), sealed)
})
