/** Pulls, pins, logins and clean-up as users see them. The tests build on each other. */
import { hash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../../packages/cli/test/support/command-line.ts'
import { createLayer } from '../../support/namespaces/layers.ts'
import { engine, IMAGES, OPEN_REGISTRY, PRIVATE_REGISTRY, pushImage } from '../fixture.ts'
import { RELAY_PORT } from '../rig/layout.ts'
import { imageService } from '../waiter.ts'

const SHOP = `registry.test:${RELAY_PORT}/shop:latest`
const OPERATOR = 'localhost/operator:1'

// The relay stands between the engine and the open registry, so that a test can hold a download or count requests.
const relay = { requests: 0, gate: Promise.resolve() }
const server = createServer(async (incoming, outgoing) => {
  relay.requests += 1
  const { method, headers } = incoming
  const sent = request(OPEN_REGISTRY.url + incoming.url, { method, headers }).end()
  const [answer] = (await once(sent, 'response')) as [IncomingMessage]
  const body = Buffer.concat(await Array.fromAsync(answer))
  outgoing.writeHead(answer.statusCode ?? 502, answer.headers).write(body.subarray(0, 2 ** 20))
  if (body.length > 2 ** 20) await relay.gate
  outgoing.end(body.subarray(2 ** 20))
}).listen(RELAY_PORT)

const dataDirectory = join(mkdtempSync(join(tmpdir(), 'waiter-images-')), 'data')
const keys = ['alice', 'bob'].map(user => ({ user, sha256: hash('sha256', `key-of-${user}`) }))
const start = (passwords: readonly string[]) =>
  startWaiter({
    dataDirectory,
    config: {
      'authenticator-config': { kind: 'api-keys', 'api-keys': { keys } },
      'password-store-config': { configured: { passwords } },
      'scheduler-config': {
        containers: { socket: engine.socket, 'unused-image-secs': 2, 'local-images': ['localhost/listed'] },
      },
    },
  })
const [OLD_SECRET, NEW_SECRET] = ['old', 'new'].map(word => hash('sha256', word)) as [string, string]
let waiter = await start([OLD_SECRET])
const cli = createCommandLine('')
t.teardown(async () => {
  await waiter.stop()
  server.close().closeAllConnections()
  cli.remove()
})

async function run(user: string, line: string, stdin = ''): Promise<string> {
  const env = { XDG_CONFIG_HOME: join(cli.directory, user) }
  await cli.runHere(['login'], { stdin: `key-of-${user}`, url: waiter.url, env })
  const { code, stdout, stderr } = await cli.runHere(line.split(' '), { stdin, url: waiter.url, env, columns: 500 })
  return `${stdout}${stderr}exit ${code}`
}

function apply(user: string, token: string, image: string, version = '1', flags = ''): Promise<string> {
  const file = cli.file(`${token}.json`, imageService(image, { version, 'run-as-user': user, name: token }))
  return run(user, `apply ${token} -f ${file}${flags}`)
}

async function call(user: string, token: string): Promise<string> {
  const headers = { authorization: `Bearer key-of-${user}`, 'x-waiter-token': token }
  return (await waiter.request({ headers })).text.trim()
}

const untilStatus = (user: string, token: string, text: RegExp): Promise<string> =>
  eventually(async () => text.exec(await run(user, `status ${token}`))?.input, `${text} in the status of ${token}`)

async function listImages(): Promise<string[]> {
  const images: { RepoTags: string[] | null }[] = await engine.api('GET', '/images/json')
  const short = (name: string): string => name.replace(/^localhost\/waiter-.*/, 'waiter')
  return images.map(({ RepoTags }) => (RepoTags ?? []).map(short).sort().join(' ')).sort()
}

const pushShop = (version: string, layers: readonly Buffer[] = []): Promise<string> =>
  pushImage(`${OPEN_REGISTRY.name}/shop:latest`, { from: IMAGES.web, layers, config: { Env: [`VERSION=${version}`] } })

t.test('a write begins the pull, and the status and --wait show its progress', async t => {
  await pushShop('first', [await createLayer(root => writeFileSync(join(root, 'big'), randomBytes(2 ** 21)))])
  const gate = Promise.withResolvers<void>()
  relay.gate = gate.promise
  t.match(await apply('alice', 'shop', SHOP), 'exit 0')
  await untilStatus('alice', 'shop', /Pulling registry\.test:\d+\/shop:latest/)
  const wait = () => apply('alice', 'shop', SHOP, '1', ' --wait-timeout 1')
  await eventually(
    async () => (await wait()).includes('is starting. Pulling registry') || undefined,
    'progress in --wait',
  )
  gate.resolve()
  t.equal(await call('alice', 'shop'), 'first')
})

t.test('a login is for its owner alone, also when the image is cached', async t => {
  const { name, login } = PRIVATE_REGISTRY
  await apply('alice', 'hers', IMAGES.private)
  await untilStatus('alice', 'hers', /needs a login/)
  await run('alice', `registry login ${name} ${login.username}`, 'wrong\n')
  await untilStatus('alice', 'hers', /refused the login of alice/)
  t.match(await run('alice', `registry login ${name} ${login.username} ${login.password}`), /standard input.*exit 2/s)
  await run('alice', `registry login ${name} ${login.username}`, `${login.password}\n`)
  t.equal(await call('alice', 'hers'), 'private')
  t.match(await run('alice', 'registry list'), /private\.test:5001 +tester .* stored/)

  const [{ ImageID: id = '' } = {}] = (await engine.containers()).filter(one => JSON.stringify(one).includes('hers'))
  const { RepoTags } = await engine.api('GET', `/images/${id}/json`)
  const digest = /-(\w{64})-login$/.exec(RepoTags[0])?.[1]
  const cases = [
    [IMAGES.private, 'needs a login'],
    [`${name}/private@sha256:${digest}`, 'needs a login'],
    [id, 'is not the name of an image'],
    [RepoTags[0], 'does not name an image in a registry'],
    [`${OPEN_REGISTRY.name}/absent:1`, 'does not have the image'],
  ]
  for (const [index, [image, message]] of cases.entries()) {
    await apply('bob', `his${index}`, image)
    t.match(await call('bob', `his${index}`), new RegExp(`Deployment error.*${message}`, 's'), image)
    await run('bob', `kill his${index} --force`)
    await run('bob', `delete his${index}`)
  }
})

t.test('a version keeps its image after a restart and in a rollback, without the registry', async t => {
  await pushShop('second')
  t.match(await apply('alice', 'shop', SHOP, '2'), 'exit 0')
  await eventually(async () => (await call('alice', 'shop')) === 'second' || undefined, 'the moved tag to serve')
  await pushShop('third')
  await waiter.stop()
  const { requests } = relay
  waiter = await start([NEW_SECRET, OLD_SECRET])
  t.equal(await call('alice', 'shop'), 'second')
  t.match(await run('alice', 'rollback shop'), 'exit 0')
  await eventually(async () => (await call('alice', 'shop')) === 'first' || undefined, 'the first image to serve')
  t.equal(relay.requests, requests)
  await waiter.stop()
  waiter = await start([NEW_SECRET])
  t.match(
    await run('alice', 'registry list'),
    /tester .* stored/,
    'the login was encrypted with the new cluster secret',
  )
})

t.test("the operator's images run only if they are listed, and Waiter removes only its own", async t => {
  await engine.pull(IMAGES.web)
  for (const repository of ['localhost/operator', 'localhost/listed'])
    await engine.call('POST', `/images/${IMAGES.web}/tag?repo=${repository}&tag=1`)
  const digest = await pushImage(`${OPEN_REGISTRY.name}/exact:1`, {
    from: IMAGES.web,
    config: { Env: ['VERSION=exact'] },
  })
  await apply('alice', 'exact', `${OPEN_REGISTRY.name}/exact@${digest}`)
  await apply('alice', 'same', IMAGES.web)
  await apply('alice', 'operator', OPERATOR)
  await apply('alice', 'listed', 'localhost/listed:1')
  t.match(await call('alice', 'operator'), 'local-images')
  t.equal(await call('alice', 'listed'), '1')
  const operator = `localhost/listed:1 ${OPERATOR} ${IMAGES.web}`
  const untilImages = (wanted: readonly string[]) =>
    eventually(async () => String(await listImages()) === String(wanted) || undefined, `the images ${wanted}`).catch(
      async () => t.strictSame(await listImages(), wanted),
    )
  await untilImages([`${operator} waiter`, 'waiter', 'waiter', 'waiter', 'waiter'])
  const all: { Id: string; RepoTags: string[] }[] = await engine.api('GET', '/images/json')
  const exact = all.find(({ RepoTags }) => RepoTags.some(name => name.includes(digest.slice('sha256:'.length))))
  await engine.api('DELETE', `/images/${exact?.Id}`)
  t.equal(await call('alice', 'exact'), 'exact', 'an image that the operator has deleted is pulled again')
  for (const token of ['shop', 'hers', 'exact', 'same', 'operator', 'listed']) {
    await run('alice', `kill ${token} --force`)
    await run('alice', `delete ${token}`)
  }
  await untilImages([operator])
})
