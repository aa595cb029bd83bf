import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { basename } from 'node:path'
import t from 'tap'
import { deriveTokenName } from '../../buildpack/src/token-name.ts'
import { createCommandLine } from './support/command-line.ts'

let stored: object = {}
/** The calls after the token has been found. The server refuses them, which ends the command. */
const calls: string[] = []
const server = createServer(async (request, response) => {
  const url = decodeURIComponent(request.url ?? '')
  if (url.startsWith('/token?')) return void response.end(JSON.stringify(stored))
  calls.push(`${url} ${Buffer.concat(await request.toArray())}`.trim())
  response.writeHead(403).end('{}')
})
await once(server.listen(0, '127.0.0.1'), 'listening')
const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
t.teardown(() => server.close())

function openFolder(token: object) {
  const cli = createCommandLine(url)
  t.teardown(cli.remove)
  stored = token
  const run = async (line: string) => {
    calls.length = 0
    return { ...(await cli.runHere(line.split(' '), { stdin: 'A=1' })), call: calls[0] }
  }
  return { cli, run, name: deriveTokenName(basename(cli.directory)) }
}

t.test('commands take the token from the settings of the folder, unless they name one', async t => {
  const { cli, run } = openFolder({})
  cli.file('waiter-app.yaml', 'token: shop')
  for (const [line, call] of [
    ['logs', '/logs?token=shop&lines=200'],
    ['history', '/token-versions?token=shop'],
    ['rollback --to 3', '/token-rollback?token=shop&to=3'],
    ['rollback other', '/token-rollback?token=other'],
    ['retry', '/token-retry?token=shop&unknown-step=true'],
    ['restart .', '/token-restart?token=shop'],
    ['status . other', '/overview?name=shop,other'],
    ['secrets list', '/token-secrets?token=shop'],
    ['secrets set KEY', '/token-secrets?token=shop {"set":[{"name":"KEY"'],
    ['secrets set other KEY', '/token-secrets?token=other {"set":[{"name":"KEY"'],
    ['secrets unset A', '/token-secrets?token=shop {"unset":["A"]}'],
    ['secrets unset . A B', '/token-secrets?token=shop {"unset":["A","B"]}'],
    ['secrets unset other B', '/token-secrets?token=other {"unset":["B"]}'],
    ['secrets import', '/token-secrets?token=shop {"set":[{"name":"A"'],
  ] as const)
    t.match(await run(line), { call, stdout: /^$/ }, line)
  t.equal((await run('status')).call, '/overview?calls=true', 'status still lists all tokens')
  for (const line of ['secrets set', 'secrets set shop', 'secrets unset .', 'secrets set KEY=value'])
    t.hasStrict(await run(line), { code: 2, call: undefined }, line)
})

t.test('a folder without settings has the token of its name only if that token runs a release', async t => {
  const { run, name } = openFolder({ cmd: 'true' })
  t.match(await run('rollback'), { code: 2, stderr: /name a token, because this folder has not been deployed/ })
  t.strictSame(calls, [])
  stored = { release: 'sha256-0' }
  t.match(await run('rollback'), { call: `/token-rollback?token=${name}`, stderr: `using ${name}, the token of this` })
})
