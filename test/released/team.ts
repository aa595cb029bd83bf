/** What several users store in a release since 0.3.0, and what the upgrade test needs to find it again. */
import { once } from 'node:events'
import { connect } from 'node:tls'
import { eventually, type StartedWaiter } from '@waiter/testkit'
import { deployApp, describeApp } from '../support/deployed-app.ts'
import { actAs, configureLogins } from '../support/logins.ts'
import { type Answers, RECORDED_USER, type RecordedTeam } from '../support/released.ts'

/** Anna's application. It is public, and has two releases, a secret, a data directory and a certificate. */
export const BLOG = 'blog.example.test'
/** Ben's application, which only he may use. */
export const WIKI = 'wiki'
export const SECRET = 'a secret of anna'
export const KEPT = 'a post'

const BLOG_SETTINGS = {
  'run-as-user': 'anna',
  'permitted-user': '*',
  authentication: 'disabled',
  'data-directory': true,
  'single-instance': true,
  'no-wake': [{ path: '/robots.txt', body: 'Disallow: /' }],
}
export const describeBlog = (text: string) => describeApp(text, BLOG_SETTINGS)
const WIKI_SETTINGS = { 'run-as-user': 'ben', 'permitted-user': 'ben', hosts: ['wiki.example.org'] }

/** These answers differ between users. */
const PATHS = [
  ...[BLOG, WIKI].flatMap(token => [`/token?token=${token}`, `/token-secrets?token=${token}`]),
  '/registry-logins',
]

/** @param authority the keys of the section `acme` that name the authority */
export function configureTeam(authority: object): Record<string, unknown> {
  return {
    ...configureLogins(RECORDED_USER, ['anna', 'ben']),
    'server-options': { 'ssl-port': 0 },
    acme: { 'agree-to-terms': true, domains: ['example.test'], ...authority },
  }
}

/** Returns the fingerprint of the certificate that Waiter serves for the blog. */
export async function readFingerprint({ nodes }: StartedWaiter): Promise<string> {
  const port = Number(new URL(nodes[0]?.https ?? '').port)
  // The recorded certificate expires, and its authority is gone.
  const socket = connect({ host: '127.0.0.1', port, servername: BLOG, rejectUnauthorized: false })
  try {
    await once(socket, 'secureConnect')
    return socket.getPeerCertificate().fingerprint256
  } finally {
    socket.destroy()
  }
}

/** @param programs the folder of the release, whose own command deploys */
export async function recordTeam(waiter: StartedWaiter, programs: string): Promise<RecordedTeam> {
  const send = async (user: string, wanted: Parameters<StartedWaiter['request']>[0]): Promise<string> => {
    const { status, text } = await actAs(user, waiter).request(wanted)
    if (status !== 200) throw new Error(`${wanted.path ?? '/'} answered ${user} with ${status}: ${text}`)
    return text
  }
  const deploy = (user: string, token: string, files: ReturnType<typeof describeApp>) =>
    deployApp({ url: waiter.url, programs, user, token, files })
  const [anna, headers] = [actAs('anna', waiter), { host: BLOG }]

  await deploy('anna', BLOG, describeBlog('first'))
  const secrets = JSON.stringify({ set: [{ name: 'API_KEY', value: SECRET }] })
  await send('anna', { method: 'POST', path: `/token-secrets?token=${BLOG}`, body: secrets })
  await eventually(async () => (await send('anna', { headers })).includes(SECRET) || undefined, 'the secret')
  await send('anna', { method: 'PUT', headers, body: KEPT })
  await deploy('anna', BLOG, describeBlog('second'))
  await deploy('ben', WIKI, describeApp('wiki', WIKI_SETTINGS))
  const login = JSON.stringify({ username: 'ben', password: 'a password of ben' })
  await send('ben', { method: 'POST', path: '/registry-logins?registry=registry.example.test', body: login })
  await eventually(async () => {
    const [certificate] = (await anna.api(`/overview?name=${BLOG}`)).services[0].certificates
    return certificate.state === 'valid' || undefined
  }, 'the certificate')
  const countRequests = async (): Promise<number> => (await anna.api(`/history?token=${BLOG}`)).totals.requests
  await eventually(async () => (await countRequests()) >= 2 || undefined, 'the history')

  const answers: Record<string, Record<string, Answers[string]>> = { anna: {}, ben: {} }
  for (const [user, own] of Object.entries(answers))
    for (const path of PATHS) {
      const { status, text } = await actAs(user, waiter).request({ path })
      own[path] = { status, ...(status === 200 ? { body: JSON.parse(text) } : {}) }
    }
  return { answers, fingerprint: await readFingerprint(waiter), requests: await countRequests(), atMs: Date.now() }
}
