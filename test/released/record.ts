/**
 * Keeps a release for the upgrade tests: `node test/released/record.ts VERSION` writes its programs and a data directory
 * that they have filled to `test/released/VERSION/`.
 */
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { brotliCompressSync, constants } from 'node:zlib'
import { eventually, type StartedWaiter, startWaiter } from '@waiter/testkit'
import { untilLed } from '../support/control-nodes.ts'
import { actAs } from '../support/logins.ts'
import { startPebble } from '../support/pebble.ts'
import {
  type Answers,
  archiveOf,
  COMMITS,
  canDeploy,
  chartValuesOf,
  hasAutoKeep,
  hasTags,
  hasTasks,
  LATEST_RELEASE,
  MANUAL,
  RECORDED_CONFIG,
  RECORDED_USER,
  RELEASES,
  type RecordedFindings,
  type Release,
  unpackPrograms,
} from '../support/released.ts'
import { type Description, postToken, serviceIdOf } from '../support/services.ts'
import { fillAlbums } from './albums.ts'
import { fillCatalog } from './catalog.ts'
import { teachLevel } from './kiosk.ts'
import { recordSteps } from './notes.ts'
import { configureTeam, recordTeam } from './team.ts'

/** The highest quality would take many times as long. */
const COMPRESSION = { [constants.BROTLI_PARAM_LGWIN]: 24, [constants.BROTLI_PARAM_QUALITY]: 9 }
/** What runs, and nothing else. */
const PROGRAMS = [
  ...['package.json', 'scripts', ':(exclude)scripts/docs', 'packages', ':(exclude)packages/testkit'],
  ...['packages/*/test/**', 'packages/*/benchmarks/**', 'packages/*/simulation/**', '**/chaos/**'].map(exclude),
  ...['**/*.md', '**/tsconfig*.json'].map(exclude),
]
const USER_PAGES = [
  ...['README.md', 'docs/guides', 'docs/operations', 'docs/reference'],
  ...['raft-ts', 'proxy', 'gossip'].map(library => `packages/${library}/README.md`),
]

const SERVER: Description = {
  cmd: 'python3 -m http.server $PORT0',
  'health-check-url': '/',
  cpus: 0.1,
  mem: 128,
  version: '1',
}

const release = process.argv[2] as Release
if (!RELEASES.includes(release)) {
  console.error(`usage: node test/released/record.ts ${RELEASES.join('|')} (add new ones to test/support/released.ts)`)
  process.exit(2)
}
mkdirSync(dirname(archiveOf(release, 'programs')), { recursive: true })
save('programs', run('git', ['archive', '--format=tar', COMMITS[release], '--', ...PROGRAMS]))
const chartValues = `${COMMITS[release]}:deploy/helm/waiter/values.yaml`
if (hasTasks(release)) writeFileSync(chartValuesOf(release), run('git', ['show', chartValues]))
if (release === LATEST_RELEASE) {
  const pages = run('git', ['grep', '-h', '', COMMITS[release], '--', ...USER_PAGES])
  writeFileSync(MANUAL, brotliCompressSync(pages, { params: COMPRESSION }))
}
const programs = unpackPrograms(release)
const folder = mkdtempSync(join(tmpdir(), 'waiter-record-'))
// Services may run as another user, who must reach their working directories.
chmodSync(folder, 0o711)
const pebble = canDeploy(release) ? await startPebble() : undefined
try {
  const answers = await fill(join(folder, 'waiter'))
  writeFileSync(join(folder, 'answers.json'), JSON.stringify(answers, undefined, 2))
  // Unpacked releases belong to accounts of this machine. Without them, the tests must open the archives.
  const left = ['logs', 'lock', 'lock.held', 'reserve', 'test-config.yaml', 'scheduler/releases'].map(
    name => `--exclude=waiter/${name}`,
  )
  save('data', run('tar', ['-c', '-C', folder, '--owner=0', '--group=0', '--sort=name', ...left, '.']))
} finally {
  pebble?.stop()
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
}

function exclude(pattern: string): string {
  return `:(exclude,glob)${pattern}`
}

function run(command: string, args: readonly string[]): Buffer {
  const { status, stdout, stderr, error } = spawnSync(command, args, { maxBuffer: 64 * 2 ** 20 })
  if (status !== 0) throw new Error(`${command} failed: ${error?.message ?? stderr}`)
  return stdout
}

function save(name: 'programs' | 'data', tar: Buffer): void {
  const packed = brotliCompressSync(tar, { params: COMPRESSION })
  writeFileSync(archiveOf(release, name), packed)
  console.log(`${archiveOf(release, name)}: ${packed.length} bytes`)
}

async function fill(dataDirectory: string): Promise<Answers> {
  const config = pebble === undefined ? RECORDED_CONFIG : configureTeam(pebble.settings)
  const start = async (nodes: number): Promise<StartedWaiter> => {
    const waiter = await startWaiter({ dataDirectory, ...programs.options, args: ['--nodes', String(nodes)], config })
    if (pebble === undefined) return waiter
    pebble.routerPorts = waiter.ports
    return actAs(RECORDED_USER, waiter)
  }
  // What is written while there is one control node reaches the other two as a snapshot, the rest as entries of the log.
  const one = await start(1)
  await writeTokens(one)
  await one.stop()
  const three = await start(3)
  await untilLed(three)
  const services = await writeServices(three)
  const write = (name: string, value: object): void =>
    writeFileSync(join(dataDirectory, '..', name), JSON.stringify(value, undefined, 2))
  if (hasAutoKeep(release)) {
    const anna = actAs('anna', three)
    const { level } = await teachLevel(anna)
    const draftId = await fillAlbums(anna, { url: three.url, programs: programs.path, user: 'anna' })
    write('findings.json', { level, draftId } satisfies RecordedFindings)
  }
  if (hasTags(release)) await fillCatalog({ url: three.url, programs: programs.path, user: 'anna' })
  if (hasTasks(release)) write('steps.json', await recordSteps(three, programs.path))
  if (pebble !== undefined) write('team.json', await recordTeam(three, programs.path))
  const answers = await ask(three, services)
  const snapshot = await three.request({ path: '/cluster/snapshot' })
  writeFileSync(join(dataDirectory, '..', 'cluster.snapshot'), snapshot.body)
  await three.stop()
  return answers
}

async function writeTokens(waiter: StartedWaiter): Promise<void> {
  const shop = { ...SERVER, owner: 'anna', editor: 'ben', env: { GREETING: 'Grüß Gott' }, metadata: { team: 'shop' } }
  await waiter.request({ method: 'POST', path: '/token?token=shop&update-mode=admin', body: JSON.stringify(shop) })
  await postToken(waiter, 'shop', { ...shop, version: '2', 'max-instances': 3 })
  const corsRules = [{ 'origin-regex': 'https://pay\\.example', 'target-path-regex': '/paid', methods: ['POST'] }]
  await postToken(waiter, 'shop', { ...shop, version: '3', 'max-instances': 3, 'cors-rules': corsRules })
  await postToken(waiter, 'www.shop.example', {
    ...SERVER,
    name: 'www',
    'run-as-user': RECORDED_USER,
    'permitted-user': '*',
    authentication: 'disabled',
    'https-redirect': true,
  })
  await postToken(waiter, 'closed', { ...SERVER, name: 'closed', maintenance: { message: 'Back at noon.' } })
  await postToken(waiter, 'half', { cpus: 2, 'queue-timeout-ms': 5_000 })
  for (const token of ['deleted', 'deleted-for-good']) await postToken(waiter, token, { ...SERVER, name: token })
  await remove(waiter, '/token?token=deleted')
  await remove(waiter, '/token?token=deleted-for-good')
  await remove(waiter, '/token?token=deleted-for-good&hard-delete=true')
}

/** Services that ran, and what is said of them. @returns their ids */
async function writeServices(waiter: StartedWaiter): Promise<readonly string[]> {
  await postToken(waiter, 'paused', { ...SERVER, name: 'paused' })
  await postToken(waiter, 'split', { ...SERVER, name: 'split' })
  await postToken(waiter, 'split', { ...SERVER, name: 'split', version: '2', 'traffic-split': { percent: 10 } })
  const ids = new Map<string, string>()
  for (const token of ['shop', 'paused', 'split']) {
    const headers = { 'x-waiter-token': token }
    const { status, text } = await waiter.request({ headers })
    if (status !== 200) throw new Error(`${token} answered ${status}: ${text}`)
    ids.set(token, await serviceIdOf(waiter, headers))
  }
  const body = JSON.stringify({ 'min-instances': 2, 'max-instances': 4 })
  await succeed(waiter, { method: 'POST', path: `/apps/${ids.get('shop')}/override`, body })
  await succeed(waiter, { method: 'POST', path: `/apps/${ids.get('paused')}/suspend` })
  await withdraw(waiter)
  return [...ids.values()]
}

/** A new version that does not start: the one before it goes on serving. */
async function withdraw(waiter: StartedWaiter): Promise<void> {
  const headers = { 'x-waiter-token': 'unlucky' }
  await postToken(waiter, 'unlucky', { ...SERVER, name: 'unlucky' })
  await succeed(waiter, { headers })
  await postToken(waiter, 'unlucky', { ...SERVER, name: 'unlucky', version: '2', cmd: 'exit 3' })
  await eventually(
    async () => {
      await succeed(waiter, { headers })
      const { state } = await waiter.api('/state/versions')
      return JSON.stringify(state).includes('crash-loop') || undefined
    },
    'the version that does not start to be withdrawn',
    { timeoutMs: 120_000 },
  )
}

async function ask(waiter: StartedWaiter, services: readonly string[]): Promise<Answers> {
  const listing = '/tokens?include=metadata,deleted,service-id'
  const tokens: { token: string }[] = await waiter.api(listing)
  const paths = [
    ...[listing, '/tokens/owners'],
    ...tokens.map(({ token }) => `/token?token=${token}&include=metadata,deleted`),
    ...tokens.map(({ token }) => `/token-history?token=${token}`),
    ...services.map(id => `/apps/${id}/override`),
  ]
  const answers: Record<string, Answers[string]> = {}
  for (const path of paths) {
    const { status, text } = await waiter.request({ path })
    answers[path] = { status, ...(status === 200 ? { body: JSON.parse(text) } : {}) }
  }
  for (const id of services) answers[`/apps/${id}`] = { status: 200, body: pickStored(await waiter.api(`/apps/${id}`)) }
  return answers
}

/** The rest of the answer is about what runs at the moment. */
function pickStored(app: Record<string, unknown>): Record<string, unknown> {
  return Object.fromEntries(Object.entries(app).filter(([name]) => name.startsWith('service-')))
}

async function succeed(waiter: StartedWaiter, wanted: Parameters<StartedWaiter['request']>[0]): Promise<void> {
  const { status, text } = await waiter.request(wanted)
  if (status !== 200) throw new Error(`${wanted.method ?? 'GET'} ${wanted.path ?? '/'} answered ${status}: ${text}`)
}

async function remove(waiter: StartedWaiter, path: string): Promise<void> {
  await succeed(waiter, { method: 'DELETE', path })
}
