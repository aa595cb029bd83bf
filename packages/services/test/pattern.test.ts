import { compilePattern } from '@waiter/services'
import t from 'tap'

const matches = (source: string, text: string): boolean => {
  const pattern = compilePattern(source)
  if (!pattern.ok) throw new Error(`${source} ${pattern.error}`)
  return pattern.value.matches(text)
}

t.test('X1 stored patterns keep their meaning where RE2 has other rules', async t => {
  const rows: [string, string, boolean][] = [
    ['.', '\r', false],
    ['.', '\u2028', false],
    ['a$', 'a\n', false],
    ['.', '😀', false],
    ['..', '😀', true],
    ['😀+', '😀😀', false],
    ['(😀)+', '😀😀', true],
    ['[😀]{2}', '😀', true],
    ['\ud83d.', '😀', true],
    ['[a-\uffff]+', '😀\ue000', true],
    ['\\é', 'é', true],
    ['[[:alpha:]]', 'a]', true],
    ['[[:alpha:]]', 'b', false],
    ['[\\d-a]+', '1-a', true],
    ['[^\\s\\S]', 'a', false],
    ['[^\\S\\n]', '\xa0', true],
    ['^*a$+', 'a', true],
    ['((){100}){100}a', 'a', true],
    ['((a{100}){100}){0}b', 'b', true],
  ]
  for (const [source, text, expected] of rows) t.equal(matches(source, text), expected, source.toWellFormed())
})

t.test('X1 classes agree with the runtime on every code unit', async t => {
  const units = Array.from({ length: 0x10000 }, (_, code) => String.fromCharCode(code))
  for (const source of ['.', '\\s', '\\S', '\\W']) {
    const reference = new RegExp(source)
    const differences = units.filter(unit => matches(source, unit) !== reference.test(unit))
    t.strictSame(differences, [], source)
  }
})

t.test('X3 the size limit and the syntax are those of released versions', async t => {
  const tooLarge = 'is too large: it needs more than 250 states.'
  const rows: [string, string | undefined][] = [
    ['a{100}a{100}a{51}', undefined],
    ['a{100}a{100}a{52}', tooLarge],
    ['a{100}a{100}a{47}(a|b)', undefined],
    ['a{100}a{100}a{48}(a|b)', tooLarge],
    ['a{100}a{100}a{49}b*', undefined],
    ['a{100}a{100}a{50}b*', tooLarge],
    ['a{0,100}b{0,25}', undefined],
    ['a{0,100}b{0,26}', tooLarge],
    ['(?i)a', 'uses a (?…) group other than (?:…), which is not supported.'],
    ['\\pL', 'uses \\p, which is not supported.'],
    ['a{,2}', 'has a { that does not begin a repetition such as {2,5}.'],
  ]
  for (const [source, expected] of rows) {
    const pattern = compilePattern(source)
    t.equal(pattern.ok ? undefined : pattern.error, expected, source)
  }
})
