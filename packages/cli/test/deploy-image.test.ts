import t from 'tap'
import { readFlagKeys } from '../src/deploy/flag-keys.ts'
import { nameImageVersion, parseImageName, tokenNameOf } from '../src/deploy/image-name.ts'
import { composeBody, composeImageBody } from '../src/deploy/token-body.ts'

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
    t.strictSame([tokenNameOf(name), nameImageVersion(name, new Date('2026-01-02T03:04:05Z'))], [token, version])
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
  const plan = { source: '', start: { cmd: 'x' }, build: undefined, defaults: {}, checksHostName: false, notes: [] }
  t.strictSame(
    composeBody({ token: 'shop', plan, fileKeys: {}, stored: image, user: 'al', routerUrl: 'http://localhost' }),
    { ...DEFAULTS, cmd: 'x', env: { A: 'b' } },
    'a process gets neither the image nor its port',
  )
})
