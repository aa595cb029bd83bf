import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { createCommandLine } from './support/command-line.ts'

const cli = createCommandLine('')
t.teardown(() => cli.remove())

t.test('completes commands, flags and values', async t => {
  const tokens = ['shop', 'shed', 'blog', 'sh; rm x'].map(token => ({ token }))
  const server = createServer(({ url = '' }, response) => {
    if (url.startsWith('/broken')) response.writeHead(500)
    const json = url === '/token-tags?token=shop' ? { tags: [{ name: 'next' }, { name: 'v1' }] } : tokens
    response.end(url === '/waiter-auth' ? 'ann' : JSON.stringify(json))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const broken = `${url}/broken`
  cli.file('.waiter.json', {
    clusters: [
      { name: 'east', url },
      { name: 'west', url: broken, disabled: true },
    ],
  })
  cli.file('other.json', { clusters: [{ name: 'north', url: broken }] })
  for (const [line, wanted] of [
    ['waiter rol', 'words rollback'],
    ['A=b waiter  -v rol', 'words rollback'],
    ['waiter help rol', 'words rollback'],
    ['waiter nothing ', 'words'],
    ['waiter cluster tr', 'words transfer-leader'],
    ['waiter rollback --wa', 'words --wait --wait-timeout'],
    ['waiter completion --', 'words --help'],
    ['waiter completion ', 'words bash zsh fish'],
    ['waiter cluster logs --level w', 'words warn'],
    ['waiter cluster logs --level=w', 'words --level=warn'],
    ['waiter apply -f ', 'files'],
    ['waiter --cluster ', 'words east west'],
    ['waiter -C ~/other.json -c ', 'words north'],
    ['waiter logs ', 'words shop shed blog'],
    ['waiter logs -n 5 -f "sh', 'words shop shed'],
    ['waiter logs -n ', 'words'],
    ['waiter logs shop ', 'words'],
    ['waiter ps shop b', 'words blog'],
    ['waiter maintenance start b', 'words blog'],
    ['waiter update --min-instances 2 b', 'words blog'],
    ['waiter simulate --recorded b', 'words blog'],
    ['waiter tag set b', 'words blog'],
    ['waiter tag remove shop ', 'words next v1'],
    ['waiter promote shop n', 'words next'],
    ['waiter -c west show b', 'words'],
    ['waiter show --url="$BROKEN" b', 'words'],
  ] as const) {
    const { code, stdout, stderr } = await cli.runHere(['completion', '--complete'], {
      env: { WAITER_LINE: line, BROKEN: broken },
    })
    t.strictSame([code, stdout.match(/^[^\t\n]+/gm)?.join(' '), stderr], [0, wanted, ''], line)
  }
})

t.test('prints the script of the shell in $SHELL, or asks for a name', async t => {
  t.match(await cli.runHere(['completion'], { env: { SHELL: '/bin/zsh' } }), { code: 0, stdout: /^#compdef waiter/ })
  t.match(await cli.runHere(['completion']), { code: 2, stderr: /bash, zsh or fish/ })
  t.match(await cli.runHere(['completion', 'csh']), { code: 2, stderr: /bash, zsh, fish/ })
})
