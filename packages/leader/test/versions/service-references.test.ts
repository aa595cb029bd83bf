import { TOKEN_SETS_PER_SERVICE_MAX } from '@waiter/services'
import t from 'tap'
import { ServiceReferences } from '../../src/services/service-references.ts'

const source = (token: string, version = '1') => ({ token, version })

t.test('a set of tokens is new unless its names, versions and order are all known', async t => {
  const references = new ServiceReferences()
  const listSets = () => [[source('a')], [source('a', '2')], [source('a'), source('b')], [source('b'), source('a')]]
  for (const set of listSets()) t.strictSame([references.has(set), references.add(set)], [false, true])
  for (const set of listSets()) t.strictSame([references.has(set), references.add(set)], [true, false])
  t.strictSame([references.sourceTokens, references.tokenNames], [listSets(), ['a', 'b']])
  t.strictSame(new ServiceReferences().sourceTokens, [])
})

t.test('beyond the limit, the oldest set is dropped', async t => {
  const references = new ServiceReferences()
  const names = Array.from({ length: TOKEN_SETS_PER_SERVICE_MAX + 1 }, (_, index) => `token-${index}`)
  for (const name of names) references.add([source(name)])
  t.strictSame(references.tokenNames, names.slice(1))
})
