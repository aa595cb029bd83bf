// test/cli/tags.test.ts runs these commands against a real Waiter.
import t from 'tap'
import { completeArguments } from '../src/complete-arguments.ts'
import type { Io } from '../src/io.ts'
import { createProgram } from '../src/program.ts'
import { mockApi } from './support/mock-api.ts'

const TOKEN = { version: '1', image: 'shop:1', owner: 'ann' }

t.test('a wrong command line is refused without a call', async t => {
  const calls: unknown[] = []
  const cli = await mockApi(t, ({ url }, response) => {
    calls.push(url)
    response.end()
  })
  for (const [line, message] of [
    ...['30', '0d', '366d', '1.5h', '5m'].map(
      time => [`tag set shop v1 --expire-after ${time}`, /from 1h to 365d/] as const,
    ),
    ['tag set shop v1 --open --closed', /cannot be used with/],
    ['deploy --tag V1', /"V1" is no tag. A tag begins with a letter/],
    ['deploy --release-step', /goes with --tag/],
    ['deploy --tag next --init', /cannot be used with/],
  ] as const)
    t.match(await cli.runHere(line.split(' ')), { code: 2, stdout: /^$/, stderr: message }, line)
  t.strictSame(calls, [])
})

t.test('an earlier Waiter is named as the cause', async t => {
  const cli = await mockApi(t, ({ url = '' }, response) => {
    if (url.startsWith('/token?token=shop&')) response.end(JSON.stringify(TOKEN))
    else if (url === '/waiter-auth') response.end('ann')
    else response.writeHead(404).end(JSON.stringify({ 'waiter-error': { message: 'Not found' } }))
  })
  for (const line of ['tag list shop', 'tag set shop v1', 'promote shop v1', 'deploy --image shop:2 --tag next'])
    t.match(
      await cli.runHere(line.split(' ')),
      { code: 1, stdout: /^$/, stderr: /runs an earlier release.*Upgrade it/ },
      line,
    )
})

t.test("a version's text cannot control the terminal", async t => {
  const address = { id: '0123456789', tags: ['v1'], token: 'shop---v1', urls: [], open: true, refusal: '\u001b[2J' }
  const tag = { name: 'v1', version: '\u001b[2J', address, latest: false, 'expires-after-hours': null }
  const cli = await mockApi(t, ({ url = '' }, response) => {
    const versions = [{ ...tag, state: 'superseded', time: null, etag: 'E-1', changes: [], reason: null }]
    response.end(
      JSON.stringify(url.startsWith('/token-versions') ? versions : { ...TOKEN, tags: [tag], tag, warnings: [] }),
    )
  })
  for (const line of ['tag list shop', 'tag set shop v1', 'history shop']) {
    const { stdout } = await cli.runHere(line.split(' '), { columns: 80 })
    t.strictSame([stdout.match(/\\u001b/g)?.length, stdout.includes('\u001b')], [2, false], line)
  }
})

t.test('--re still means --rebuild', async t => {
  const program = createProgram({ environment: {} } as Io, () => undefined)
  t.strictSame(completeArguments(program, ['deploy', '--re', '--rel']), ['deploy', '--rebuild', '--release-step'])
})
