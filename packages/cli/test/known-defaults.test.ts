import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { keepKnownDefaults } from '../src/deploy/known-defaults.ts'
import type { JsonObject } from '../src/documents/json-document.ts'
import { createCommandLine } from './support/command-line.ts'

const membersOf = (...releases: string[]) =>
  releases.map((release, index) => ({ nodeId: `node-${index + 1}`, release }))

t.test('only a default that a member lacks is left out', async t => {
  const body = { mem: 512, 'keep-warm-secs': 60, 'stream-close-secs': 1, env: { 'a.b': 'c' }, hosts: ['a.example.com'] }
  const keep = (chosen: JsonObject[], ...releases: string[]) => keepKnownDefaults(body, chosen, membersOf(...releases))
  t.strictSame(keep([], '0.4.0', '0.3.0', ''), { body, notes: [] })
  t.strictSame(keep([], '0.4.0', '0.1.0').body, { mem: 512 })
  t.strictSame(keep([{ hosts: [] }, { env: {}, 'stream-close-secs': 1 }], '0.4.0', '0.1.0'), {
    body: { mem: 512, 'stream-close-secs': 1, env: body.env, hosts: body.hosts },
    notes: [
      'The default for keep-warm-secs is left out, because node-2 runs Waiter 0.1.0. Deploy again when all hosts are upgraded.',
    ],
  })
})

/** Runs `waiter deploy` against a server that records the write and then refuses it, so that no rollout follows. */
async function deployTo(t: Test, releases: readonly string[] | undefined, flags: readonly string[] = []) {
  const written: JsonObject[] = []
  const members = releases && membersOf(...releases).map(({ nodeId, release }) => ({ node: nodeId, release }))
  const server = createServer(async (request, response) => {
    const body = await text(request)
    const answer = (status: number, json: unknown) => void response.writeHead(status).end(JSON.stringify(json))
    const fail = (status: number) => answer(status, { 'waiter-error': { status, message: 'No.' } })
    const call = `${request.method} ${request.url?.split('?')[0]}`
    if (call === 'GET /waiter-auth') return void response.end('al')
    if (call === 'GET /cluster/members') return members === undefined ? fail(503) : answer(200, { members })
    if (call === 'POST /image-check') return answer(200, { kind: 'unchecked' })
    if (call !== 'POST /token') return fail(404)
    written.push(JSON.parse(body))
    fail(403)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const command = createCommandLine(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  t.teardown(() => {
    server.close().closeAllConnections()
    command.remove()
  })
  const { stderr } = await command.runHere(['deploy', '--image', 'shop:1', ...flags])
  return { keys: written.flatMap(Object.keys), notes: stderr.match(/The default for \S+/g) ?? [] }
}

t.test('waiter deploy says once what it leaves out, and keeps what the user gave', async t => {
  const { keys, notes } = await deployTo(t, ['0.4.0', '0.1.0'], ['--host', 'shop.example.com'])
  t.strictSame([keys.includes('hosts'), keys.includes('deploy-keys')], [true, false])
  t.strictSame(notes, ['The default for deploy-keys'])
})

t.test('waiter deploy writes its defaults if the members know them, or cannot be listed', async t => {
  for (const releases of [['0.4.0', '0.3.0'], undefined]) {
    const { keys, notes } = await deployTo(t, releases)
    t.strictSame([keys.includes('deploy-keys'), notes], [true, []])
  }
})
