import { spawnSync } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Client, credentials, Metadata, status } from '@grpc/grpc-js'
import { backendCommand, eventually } from '@waiter/testkit'
import t from 'tap'
import { type Description, describeService, postToken } from '../support/services.ts'
import { shareWaiter } from '../support/shared-waiter.ts'

const PYTHON = '/usr/bin/python3'
const PATIENT = { timeoutMs: 90_000 }
const pathOf = (file: string): string => fileURLToPath(new URL(`../support/${file}`, import.meta.url))
const SERVERS = [
  { language: 'node', command: backendCommand(pathOf('grpc-shop-backend.ts')), skip: false },
  {
    language: 'python',
    command: `exec ${PYTHON} ${pathOf('grpc_shop.py')}`,
    skip: spawnSync(PYTHON, ['-c', 'import grpc']).status !== 0 && 'not installed: python3-grpcio',
  },
]

const waiter = await shareWaiter()
const client = new Client(`127.0.0.1:${waiter.port}`, credentials.createInsecure())
const directory = mkdtempSync(join(tmpdir(), 'waiter-grpc-'))
chmodSync(directory, 0o755)
t.teardown(() => {
  client.close()
  rmSync(directory, { recursive: true })
})

/** Returns the server's name and process id, or the name of the call's error. */
function call(token: string, message = 'work'): Promise<string> {
  const metadata = new Metadata()
  metadata.set('x-waiter-token', token)
  const asIs = (bytes: Buffer): Buffer => bytes
  return new Promise(resolve =>
    client.makeUnaryRequest('/shop.Shop/Work', asIs, asIs, Buffer.from(message), metadata, (error, reply) =>
      resolve(error ? status[error.code] : String(reply)),
    ),
  )
}

async function callOften(token: string, count: number, message?: string): Promise<string[]> {
  const names = new Set<string>()
  for (let sent = 0; sent < count; sent++) names.add((await call(token, message)).split(' ')[0]!)
  return [...names]
}

async function instancesOf(token: string) {
  const { text: id } = await waiter.request({ path: '/service-id?latest=true', headers: { 'x-waiter-token': token } })
  return (await waiter.api(`/apps/${id}`)).instances
}

for (const { language, command, skip } of SERVERS) {
  /** Writes a version, and returns a function that ends its loading. */
  const write = async (token: string, version: string, changes: Description = {}): Promise<() => void> => {
    const file = join(directory, `${token}-${version}`)
    const keys = { name: token, version, 'backend-proto': 'h2c', 'min-instances': 1, ...changes }
    await postToken(waiter, token, describeService(`${command} ${version} ${file}`, keys))
    return () => writeFileSync(file, '')
  }

  t.test(`a gRPC server in ${language} gets no call while it loads`, { skip }, async t => {
    const token = `loading-${language}`
    const isLoading = async () => {
      const [instance] = (await instancesOf(token))['active-instances']
      return (instance?.['health-check-status'] === 503 && !instance['healthy?']) || undefined
    }
    const loadOld = await write(token, 'old')
    const first = call(token)
    await eventually(isLoading, 'NOT_SERVING in a cold start')
    loadOld()
    t.match(await first, /^old /)

    const loadNew = await write(token, 'new')
    await call(token)
    await eventually(isLoading, 'NOT_SERVING in an update')
    t.strictSame(await callOften(token, 20), ['old'])
    loadNew()
    const results = new Set<string>()
    await eventually(async () => results.add((await callOften(token, 1))[0]!).has('new') || undefined, 'the takeover')
    t.strictSame(results.difference(new Set(['old'])), new Set(['new']))
  })

  t.test(`a version in ${language} whose handler throws is withdrawn`, { skip }, async t => {
    const token = `throwing-${language}`
    ;(await write(token, 'good'))()
    t.strictSame(await callOften(token, 30), ['good'])
    ;(await write(token, 'bad'))()
    const withdrawn = await eventually(
      async () => {
        await callOften(token, 3)
        return (await waiter.api(`/token-history?token=${token}&length=1`))[0].withdrawn
      },
      'the withdrawal',
      PATIENT,
    )
    t.equal(withdrawn.code, 'error-rate')
    await eventually(async () => String(await callOften(token, 20)) === 'good' || undefined, 'the good version')
  })

  t.test(`of two instances in ${language}, only the one whose handler throws is replaced`, { skip }, async t => {
    const token = `sick-${language}`
    ;(await write(token, 'good', { 'min-instances': 2, 'load-balancing': 'round-robin' }))()
    const answers = new Set<string>()
    await eventually(async () => answers.add(await call(token)).size === 2 || undefined, 'two instances')
    t.strictSame(await callOften(token, 30, 'missing'), ['NOT_FOUND'])
    const sick = await call(token, 'break')
    const killed = await eventually(
      async () => {
        await callOften(token, 6)
        const ended = (await instancesOf(token))['killed-instances']
        return ended.length > 0 ? ended : undefined
      },
      'the replacement',
      PATIENT,
    )
    t.strictSame(
      killed.map((one: Record<string, unknown>) => `good ${one['shell-scheduler/pid']}`),
      [sick],
    )
    t.strictSame(await callOften(token, 20), ['good'])
  })
}
