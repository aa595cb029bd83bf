import type { TokenRecord } from '@waiter/services'
import t from 'tap'
import { ManagedTokens } from '../src/control/managed-tokens.ts'

const recordIn = (namespace: string) => ({ owner: `namespace ${namespace}`, 'kubernetes-object': 'uid' }) as TokenRecord

t.test('the live tokens of objects are listed by namespace', async t => {
  const managed = new ManagedTokens()
  managed.noteChange('cart.shop', undefined, recordIn('shop'))
  managed.noteChange('cart.shop', recordIn('shop'), recordIn('shop'))
  managed.noteChange('wiki.team', undefined, recordIn('team'))
  managed.noteChange('plain.shop', undefined, { owner: 'alice' } as TokenRecord)
  t.strictSame(
    [managed.list('shop'), managed.list('other'), managed.list()],
    [['cart.shop'], [], ['cart.shop', 'wiki.team']],
  )
  managed.noteChange('cart.shop', recordIn('shop'), { ...recordIn('shop'), deleted: true })
  managed.noteChange('wiki.team', recordIn('team'), undefined)
  t.strictSame(managed.list(), [])
})
