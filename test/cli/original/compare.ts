import { createServer } from 'node:http'
import type { Test } from 'tap'
import { serve } from './serve.ts'
import { SERVICE, type TwoClusters } from './two-clusters.ts'

/** These tests need clusters without tokens. */
export function testCompare(t: Test, clusters: TwoClusters): void {
  t.test('compare two of our servers', t => testOurs(t, clusters))
  t.test('compare the original with ours', t => testOriginal(t, clusters))
  t.test('a disabled cluster gets its own key, also if it is named by URL', t => testKey(t, clusters))
}

async function testOurs(t: Test, { apart }: TwoClusters): Promise<void> {
  await apart('create moving --cpus 1 --env.KEY s3cret')
  t.match(await apart('compare east west'), { code: 0, stdout: /does not have 1 of the tokens.*\n0 of 1 token would/ })
  await apart('-c west create moving --cpus 2 --env.KEY other')
  await apart('create site --profile web')
  const { code, stdout } = await apart('compare east west')
  t.equal(code, 1)
  t.match(stdout, /^moving .*\n {2}copy: .*cpus: 1 → 2\n {2}copy: .*env.KEY/)
  t.match(stdout, /^site .*\n {2}rejected: .*profile.*\n {2}default: .*concurrency-level: 20 → 1\n/m)
  t.notMatch(stdout, /s3cret/)
  t.match(await apart('compare east west -u nobody-here'), { code: 0, stdout: /0 of 0 tokens/ })
}

async function testKey(t: Test, { apart, file, west }: TwoClusters): Promise<void> {
  const seen: unknown[] = []
  const server = createServer(({ headers }, response) => {
    seen.push(headers.authorization)
    response.writeHead(403).end()
  })
  const url = await serve(t, server)
  const auth = (key: string) => ({ type: 'bearer', bearer: { key } })
  const old = { name: 'old', url, disabled: true, auth: auth('old') }
  file('keys.json', { http: { auth: auth('new') }, clusters: [old, { name: 'new', url: west.url }] })
  await apart(`-C keys.json compare ${url} new`)
  t.strictSame(seen, ['Bearer old'])
}

/** Tokens of the original, each with the difference that it has. */
const TOKENS: Readonly<Record<string, readonly [changes: object, difference?: RegExp]>> = {
  plain: [{}],
  large: [{ cpus: 64 }, /^rejected: .*cpus/s],
  custom: [{ colour: 'red' }, /^rejected: .*key colour/],
  lookahead: [{ 'cors-rules': [{ 'origin-regex': '(?!a).*' }] }, /^rejected: .*origin-regex/],
  probed: [{ 'liveness-check-url': '/live' }, /^ignored: liveness-check-url/],
  placed: [{ scheduler: 'k8s' }, /^ignored: .*no platform k8s/],
  boxed: [{ image: 'shop:1' }, /^behaviour: It has an image/],
  anybody: [{ 'run-as-user': '*' }, /^behaviour: .*consent/],
  idle: [{ 'idle-timeout-mins': undefined }, /^default: .*idle-timeout-mins: 90 → 30$/],
  MOVING: [{}, /^name: .*same host name as moving/],
  secret: [{ env: { A: '<hidden>' } }, /^unreadable/],
}

function answerAsOriginal({ pathname, searchParams }: URL): unknown {
  if (pathname === '/tokens') return Object.keys(TOKENS).map(token => ({ token, owner: 'ada' }))
  if (pathname === '/token')
    return {
      ...SERVICE,
      owner: 'ada',
      root: 'old',
      'run-as-user': 'ada',
      'idle-timeout-mins': 5,
      ...TOKENS[searchParams.get('token') ?? '']?.[0],
    }
  return {
    zookeeper: {},
    'authenticator-config': { kind: 'kerberos' },
    'scheduler-config': { kind: 'composite' },
    'service-description-defaults': { 'idle-timeout-mins': 90 },
    'token-config': { 'token-defaults': { 'streaming-timeout-ms': 20_000 } },
  }
}

async function testOriginal(t: Test, { apart }: TwoClusters): Promise<void> {
  const old = await serve(
    t,
    createServer(({ url }, response) => response.end(JSON.stringify(answerAsOriginal(new URL(`http://old${url}`))))),
  )
  const report: { notes: string[]; tokens: { token: string; differences: Record<string, string>[] }[] } = JSON.parse(
    (await apart(`compare ${old} west --json`)).stdout,
  )
  for (const [name, [, wanted = /^$/]] of Object.entries(TOKENS)) {
    const differences = report.tokens.find(({ token }) => token === name)?.differences ?? []
    t.match(differences.map(({ kind, message }) => `${kind}: ${message}`).join('\n'), wanted, name)
  }
  t.match(report.notes.join(), /not with kerberos.*streaming-timeout-ms is 60000, not 20000/)
  t.match(await apart(`compare west ${old}`), { code: 2, stderr: /name the old server first/ })
}
