import { execFileSync } from 'node:child_process'
import t from 'tap'
import { carryDottedNames } from '../src/platform/dotted-names.ts'

t.test('variables with dots reach a program that /bin/sh starts', async t => {
  const given = { 'a.b': `it's "$HOME"\n*`, 'c.d': '', PLAIN: 'x' }
  const { command, variables } = carryDottedNames({ command: "true 'quoted' && env -0", variables: given })
  const printed = execFileSync('/bin/sh', ['-c', command], { env: variables, encoding: 'utf8' }).split('\0')
  t.strictSame(
    printed.filter(entry => /^(?:\w\.\w|PLAIN|WAITER_\w+)=/.test(entry)).sort(),
    Object.entries(given)
      .map(pair => pair.join('='))
      .sort(),
  )
})

t.test('a command without such variables, and an entry point, stay as they are', async t => {
  for (const given of [
    { command: 'run', variables: { A: 'b' } },
    { command: '', variables: { 'a.b': 'c' } },
  ])
    t.strictSame(carryDottedNames(given), given)
})
