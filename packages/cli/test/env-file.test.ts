import { parseEnv } from 'node:util'
import * as fc from 'fast-check'
import t from 'tap'
import { parseEnvFile } from '../src/secrets/env-file.ts'

const read = (text: string) => {
  const { variables, warnings } = parseEnvFile(text, '.env')
  return { ...Object.fromEntries(variables.map(({ name, value }) => [name, value])), warnings }
}

t.test('a .env file may have comments, quotes, export and values of several lines', async t => {
  const cases: [string, object][] = [
    ['# note\n\nA=1 # note\nexport B = two words \n', { A: '1', B: 'two words' }],
    ['A="x # y"\r\nB=\'$HOME\\n\'\r\nC=\r\nD=a=b==', { A: 'x # y', B: '$HOME\\n', C: '', D: 'a=b==' }],
    ['A="one\r\n\r\ntwo" # note\r\nB="one\\ntwo"', { A: 'one\n\ntwo', B: 'one\ntwo' }],
    ['A=1\nA=2\na.b=3\n_c=4', { A: '2', 'a.b': '3', _c: '4' }],
    ['A=1\n  # B=2\n  C=3\n   \nD=4\n# E=5', { A: '1', C: '3', D: '4' }],
    ['A= \nB=2', { A: '', B: '2' }],
    ['A="1"\n  # B=2\nexport\tC=3\rD="" # "note"', { A: '1', C: '3', D: '' }],
    ['A="{\\"k\\":1}"\nB="{"k":1}"\nC="c:\\d\\"\nD="x"#note', { A: '{"k":1}', B: '{"k":1}', C: 'c:\\d\\', D: 'x' }],
  ]
  for (const [text, variables] of cases) t.strictSame(read(text), { ...variables, warnings: [] }, JSON.stringify(text))
})

t.test('what is left out is reported by line or name, never with its value', async t => {
  t.strictSame(read('A=1\nPORT=3000\nUSER=me'), {
    A: '1',
    warnings: ['Left out what Waiter sets itself: PORT, USER.'],
  })
  for (const line of ['plain text=2', 'plain-text', 'B: plain'])
    t.throws(() => read(`A=1\n${line}`), { message: '.env, line 2: this is not NAME=value. Nothing was changed.' })
  for (const value of ['plain#text', '#plain', 'plain#', 'two plain#words # note'])
    t.throws(() => read(`A=${value}`), {
      message: /^(?!.*plain).env, line 1: the value of A would end at its #.*quotes/,
    })
  for (const text of ['A=1\nB="open\nC=3\nD="x"', 'A=1\nB="x" y', 'A=1\nB=-----BEGIN KEY-----\nplain=='])
    t.throws(() => read(text), { message: /^.env, line 2: the value of B .*quote/ }, JSON.stringify(text))
  t.throws(() => read('# nothing'), { message: /has no variable/ })
})

t.test('a value means what it means to the pinned Node', async t => {
  const text = fc.string({ unit: fc.constantFrom(...'an #=\t\\é\u00a0$'), maxLength: 10 })
  const value = fc.tuple(text, fc.constantFrom('', '"', "'", '`')).map(([one, quote]) => `${quote}a${one}a${quote}`)
  const agree = fc.property(value, fc.constantFrom('', ' \t', ' # note'), (one, end) => {
    const line = `V=${one}${end}`
    fc.pre(!/^a[^#]*(?<!\s)#/.test(one))
    return parseEnvFile(line, '.env').variables[0]?.value === parseEnv(line)['V']
  })
  await t.resolves(fc.assert(agree, { seed: 1, numRuns: 2_000 }))
})
