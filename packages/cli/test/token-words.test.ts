import t from 'tap'
import { parseTemplate } from '../src/documents/template.ts'
import { readTokenWords } from '../src/documents/token-words.ts'

const read = (line: string) => readTokenWords(line.split(' '), {}).parameters

t.test('mem takes a unit, which is a power of 1,024', async t => {
  const amounts = {
    512: 512,
    '1Gi': 1024,
    '1.5GiB': 1536,
    '1gb': 1024,
    '512m': 512,
    '256Mi': 256,
    '1500Ki': 2,
    '1Xi': '1Xi',
    Gi: 'Gi',
  }
  for (const [text, mem] of Object.entries(amounts)) t.strictSame(read(`--mem ${text}`), { mem }, text)
})

t.test('a variable is NAME=VALUE or a flag of its own, and its name may have dots', async t => {
  t.strictSame(read('--env A=b=c --env=EMPTY= --env a.b=1 --env.c.d true'), {
    env: { A: 'b=c', EMPTY: '', 'a.b': '1', 'c.d': 'true' },
  })
  for (const line of ['--env s3cret', '--env =s3cret'])
    t.throws(() => read(line), { message: /^--env takes NAME=VALUE(?!.*s3cret)/ })
  t.throws(() => read('--env A=1 --env.A 2'), { message: '--env.A is there twice' })
})

t.test('commas separate hosts', async t => {
  t.strictSame(read('--hosts a.example,b.example/api'), { hosts: ['a.example', 'b.example/api'] })
  t.strictSame(read('--hosts='), { hosts: [] })
  const file = { name: 'shop.yaml', text: 'hosts: [www.$domain]' }
  t.strictSame(await parseTemplate(file, 'yaml', { domain: 'a.example' }), { hosts: ['www.a.example'] }, 'a template')
})

t.test('a list or a map is JSON, unless the key takes the text as it is', async t => {
  const rows = {
    '--no-wake [{"path":"/a"}]': { 'no-wake': [{ path: '/a' }] },
    '--schedule [{"cron":"@daily","call":"/a"}]': { schedule: [{ cron: '@daily', call: '/a' }] },
    '--busy-check {"path":"/a","max-secs":60}': { 'busy-check': { path: '/a', 'max-secs': 60 } },
    '--hosts ["a.example"]': { hosts: ['a.example'] },
    '--cmd [ --version {} --env A=[1]': { cmd: '[', version: '{}', env: { A: '[1]' } },
  }
  for (const [line, parameters] of Object.entries(rows)) t.strictSame(read(line), parameters, line)
  t.throws(() => read('--no-wake [{path:/a}]'), { message: /^--no-wake is not valid JSON/ })
})
