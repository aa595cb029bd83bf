import { text } from 'node:stream/consumers'
import { createServicesConfig } from '@waiter/services'
import t, { type Test } from 'tap'
import { withAutoTune, withTunedLevel } from '../src/deploy/auto-tune.ts'
import { keepKnownDefaults } from '../src/lookup/known-defaults.ts'
import type { JsonObject } from '../src/documents/json-document.ts'
import { mockApi } from './support/mock-api.ts'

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

interface Cluster {
  readonly stored?: JsonObject
  readonly settings?: JsonObject
}

/** Runs `waiter deploy` against a server that records the write and then refuses it, so that no rollout follows. */
async function deployTo(
  t: Test,
  releases: readonly string[] | undefined,
  flags: readonly string[] = [],
  { stored, settings }: Cluster = {},
) {
  const written: JsonObject[] = []
  const members = releases && membersOf(...releases).map(({ nodeId, release }) => ({ node: nodeId, release }))
  const command = await mockApi(t, async (request, response) => {
    const body = await text(request)
    const answer = (status: number, json: unknown) => void response.writeHead(status).end(JSON.stringify(json))
    const fail = (status: number) => answer(status, { 'waiter-error': { status, message: 'No.' } })
    const call = `${request.method} ${request.url?.split('?')[0]}`
    if (call === 'GET /waiter-auth') return void response.end('al')
    if (call === 'GET /cluster/members') return members === undefined ? fail(503) : answer(200, { members })
    if (call === 'GET /settings' && settings !== undefined) return answer(200, settings)
    if (call === 'GET /token' && stored !== undefined) return answer(200, stored)
    if (call === 'POST /image-check') return answer(200, { kind: 'unchecked' })
    if (call !== 'POST /token') return fail(404)
    written.push(JSON.parse(body))
    fail(403)
  })
  const { stderr } = await command.runHere(['deploy', '--image', 'shop:1', ...flags])
  const tuning = [written[0]?.['auto-tune'], written[0]?.['concurrency-level']]
  return { tuning, stderr, keys: written.flatMap(Object.keys), notes: stderr.match(/The default for \S+/g) ?? [] }
}

t.test('waiter deploy says once what it leaves out, and keeps what the user gave', async t => {
  const { keys, notes } = await deployTo(t, ['0.4.0', '0.1.0'], ['--host', 'shop.example.com'])
  t.strictSame([keys.includes('hosts'), keys.includes('deploy-keys')], [true, false])
  t.strictSame(notes, ['The default for deploy-keys', 'The default for auto-tune'])
})

t.test('waiter deploy writes its defaults if the members know them, or cannot be listed', async t => {
  for (const releases of [['0.4.0', '0.4.0'], undefined]) {
    const { keys, notes } = await deployTo(t, releases)
    t.strictSame([keys.includes('deploy-keys'), notes], [true, []])
  }
})

t.test('only a new token gets auto-tune and the higher level, and only if all members know the key', async t => {
  t.strictSame((await deployTo(t, ['0.4.0'])).tuning, [true, 250])
  t.strictSame((await deployTo(t, ['0.4.0'], [], { stored: { image: 'shop:0' } })).tuning, [undefined, 80])
  const settings = { 'service-description-defaults': { 'scaling-policy': 'kpa' } }
  t.strictSame((await deployTo(t, ['0.4.0'], [], { settings })).tuning, [undefined, 80])
  const mixed = await deployTo(t, ['0.4.0', '0.3.0'])
  t.strictSame(mixed.tuning, [undefined, 80])
  t.match(mixed.stderr, 'auto-tune is left out, because node-2 runs Waiter 0.3.0. Set it when all hosts are upgraded.')
})

t.test('the choices of the user, a profile and the cluster win over auto-tune', async t => {
  const profiles = { old: { defaults: { 'scale-factor': 1 } }, off: { defaults: { 'auto-tune': false } } }
  const rows: [given: JsonObject, defaults: JsonObject, key: boolean | undefined, level: number][] = [
    [{}, {}, true, 250],
    [{ 'concurrency-level': 4 }, {}, true, 4],
    [{ 'auto-tune': false }, {}, false, 20],
    [{ 'auto-tune': true }, { 'auto-tune': false }, true, 250],
    [{ 'auto-tune': true, 'scaling-policy': 'kpa' }, {}, true, 20],
    [{ 'scaling-policy': 'kpa' }, {}, undefined, 20],
    [{ 'idle-timeout-mins': 30 }, {}, undefined, 20],
    [{ profile: 'old' }, {}, undefined, 20],
    [{ profile: 'off' }, {}, undefined, 20],
    [{}, { 'auto-tune': false }, undefined, 20],
    [{}, { 'idle-timeout-mins': 5 }, undefined, 20],
    [{ 'scaling-policy': 'adaptive' }, { 'scaling-policy': 'waiter' }, true, 250],
  ]
  for (const [given, defaults, ...expected] of rows) {
    const settings = {
      'service-description-defaults': { ...createServicesConfig().defaults, ...defaults },
      'profile-config': profiles,
    }
    const body = withTunedLevel(withAutoTune({ 'concurrency-level': 20, ...given }, settings), [given], settings)
    t.strictSame([body['auto-tune'], body['concurrency-level']], expected, JSON.stringify([given, defaults]))
  }
})
