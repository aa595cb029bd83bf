import type { JsonObject } from '@waiter/documents'
import t, { type Test } from 'tap'
import { choosePlan } from '../../buildpack/src/choose/choose-plan.ts'
import type { Plan } from '../../buildpack/src/plan.ts'
import { deriveTokenName } from '../../buildpack/src/token-name.ts'
import { openSource } from '../src/deploy/folder/open-source.ts'
import { type ReadProject, readProject } from '../src/deploy/folder/read-project.ts'
import { nameImageVersion, parseImageName } from '../src/deploy/image-name.ts'
import { readFlagKeys } from '../src/deploy/read/flag-keys.ts'
import { createFolder, type Files } from './support/folders.ts'
import { composeBody, composeImageBody } from './support/tokens.ts'

const DIGEST = `sha256:${'ab'.repeat(32)}`
const DEFAULTS = {
  'concurrency-level': 80,
  cpus: 0.5,
  mem: 512,
  'termination-grace-period-secs': 30,
  'run-as-user': 'al',
}

t.test('an image names the token and the version', async t => {
  for (const [reference, token, version] of [
    ['nginx', 'nginx', '20260102-030405'],
    ['registry.example.com:5000/team/my_shop:v1.2', 'my-shop', 'v1.2-20260102-030405'],
    [`localhost:5000/shop@${DIGEST}`, 'shop', 'abababababab'],
    [`shop:7@${DIGEST}`, 'shop', '7-abababababab'],
  ] as const) {
    const name = parseImageName(reference)
    t.strictSame(
      [deriveTokenName(name.name), nameImageVersion(name, new Date('2026-01-02T03:04:05Z'))],
      [token, version],
    )
  }
  for (const text of [
    '',
    'Shop',
    'https://example.com/shop',
    'al:secret@example.com/shop',
    'shop:',
    'a b',
    'shop@sha256:1',
  ])
    t.throws(() => parseImageName(text), /--image takes/, text)
})

t.test('flags become keys', async t => {
  t.strictSame(readFlagKeys({}), {})
  t.strictSame(readFlagKeys({ env: ['A=b=c'], port: 80, public: true, host: ['a.example.com'] }), {
    env: { A: 'b=c', PORT: '80' },
    authentication: 'disabled',
    'permitted-user': '*',
    hosts: ['a.example.com'],
  })
  t.throws(() => readFlagKeys({ env: ['PORT=1'], port: 2 }), /not both/)
  t.throws(() => readFlagKeys({ env: ['A'] }), /NAME=VALUE/)
})

t.test('a token changes between an image and a folder', async t => {
  const input = { image: 'shop:1', version: '1', user: 'al' }
  const folder = { cmd: 'npm start', release: DIGEST, hosts: ['a.example.com'], 'deploy-keys': ['hosts'] }
  const image = composeImageBody({ ...input, flagKeys: { env: { PORT: '80', A: 'b' } }, stored: folder })
  t.strictSame(image, {
    ...DEFAULTS,
    image: 'shop:1',
    version: '1',
    env: { PORT: '80', A: 'b' },
    hosts: ['a.example.com'],
    'deploy-keys': ['hosts', 'image'],
  })
  const changed = { ...image, cmd: 'serve', mem: 64 }
  t.strictSame(composeImageBody({ ...input, flagKeys: {}, stored: changed }), changed, 'flags and updates stay')
  const plan = {
    source: '',
    provider: 'Command',
    start: { cmd: 'x' },
    build: undefined,
    defaults: {},
    checksHostName: false,
    notes: [],
  }
  t.strictSame(
    composeBody({ token: 'shop', plan, fileKeys: {}, stored: image, user: 'al', routerUrl: 'http://localhost' }),
    { ...DEFAULTS, cmd: 'x', 'deploy-plan': 'Command', env: { A: 'b' } },
    'a process gets neither the image nor its port',
  )
})

t.test('an exposed port applies unless the user has set one', async t => {
  const input = { image: 'shop:1', version: '1', user: 'al', flagKeys: {} }
  const first = composeImageBody({ ...input, stored: {}, port: 80 })
  const portOf = (body: JsonObject) => [body['env'], body['deploy-keys']]
  t.strictSame(portOf(first), [{ PORT: '80' }, ['env.PORT', 'image']])
  t.strictSame(composeImageBody({ ...input, stored: first, port: 81 })['env'], { PORT: '81' })
  const flagged = composeImageBody({ ...input, stored: first, port: 80, flagKeys: { env: { PORT: '90' } } })
  t.strictSame(portOf(composeImageBody({ ...input, stored: flagged, port: 80 })), [{ PORT: '90' }, ['image']])
})

const read = (t: Test, files: Files, mayUse = true) => readProject(createFolder(t, files), '.', async () => mayUse)

const planOf = (project: ReadProject): Plan => choosePlan(project, openSource(project))

t.test('an image in place of the folder is pointed to --image', async t => {
  await t.rejects(readProject(createFolder(t, {}), 'shop:7'), /shop:7 is not a folder.* --image/)
})

t.test('a Dockerfile is used unless the settings or the cluster rule it out', async t => {
  const files = { Dockerfile: 'FROM a', 'index.html': '', 'web/Other': 'FROM b' }
  await t.rejects(read(t, files, false).then(planOf), /files for a server: Dockerfile\./)
  for (const [settings, mayUse, start] of [
    [{}, true, { dockerfile: 'Dockerfile' }],
    [{}, false, { static: '.' }],
    [{ dockerfile: false }, true, { static: '.' }],
    [{ cmd: 'x' }, true, { cmd: 'x' }],
    [{ dockerfile: 'web/Other', cmd: 'x' }, false, { dockerfile: 'web/Other' }],
  ] as const)
    t.strictSame(
      planOf(await read(t, { ...files, '.waiterignore': 'Dockerfile', 'waiter-app.yaml': settings }, mayUse)).start,
      start,
    )
  await t.rejects(read(t, { 'waiter-app.yaml': { dockerfile: '../x' } }), /inside the folder/)
  await t.rejects(read(t, { 'waiter-app.yaml': { dockerfile: 'x', build: 'y' } }), /not both/)
  await t.rejects(read(t, { 'waiter-app.yaml': { dockerfile: 'x' } }), /cannot read x/)
  const plan = planOf(await read(t, files))
  const input = { token: 'shop', plan, fileKeys: {}, user: 'al', routerUrl: 'http://localhost', port: 80 }
  const body = composeBody({ ...input, stored: { cmd: 'npm start' } })
  t.strictSame(body, {
    ...DEFAULTS,
    env: { PORT: '80' },
    image: 'waiter.invalid/built',
    'deploy-plan': 'Dockerfile',
    'deploy-keys': ['env.PORT', 'image'],
  })
  t.strictSame(composeBody({ ...input, stored: body }), body, 'a second deployment changes nothing')
})

t.test('.dockerignore has the rules of Docker, and replaces .gitignore', async t => {
  const paths = ['a.log', 'dist/a.js', 'dist/b.log', 'src/deep/c.js', 'src/deep/c.md']
  const files = {
    Dockerfile: '',
    '.gitignore': 'dist',
    '.env': '',
    ...Object.fromEntries(paths.map(path => [path, ''])),
  }
  const choose = async (more: Files) =>
    [...(await read(t, { ...files, ...more })).chosen.files].filter(path => [...paths, '.env'].includes(path)).sort()
  t.strictSame(await choose({}), ['a.log', 'src/deep/c.js', 'src/deep/c.md'], 'without it, .gitignore applies')
  for (const [rules, leftOut] of [
    ['', []],
    ['*.log', ['a.log']],
    ['**/*.log', ['a.log', 'dist/b.log']],
    ['**.log', ['a.log', 'dist/b.log']],
    ['# dist\r\n/src/\r\n./dist/[a-a].j?', ['dist/a.js', 'src/deep/c.js', 'src/deep/c.md']],
    ['deep', []],
    ['*\n!src/*/*.js\n!.env', ['a.log', 'dist/a.js', 'dist/b.log', 'src/deep/c.md']],
    ['!a.log\n*.log', ['a.log']],
  ] as [string, string[]][])
    t.strictSame(
      await choose({ '.dockerignore': rules }),
      paths.filter(path => !leftOut.includes(path)),
      JSON.stringify(rules),
    )
  await t.rejects(choose({ '.dockerignore': '[z-a]' }), /invalid range/)
})
