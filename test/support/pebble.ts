import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer as createHttpServer, request as httpRequest, type IncomingMessage } from 'node:http'
import { Agent, createServer as createHttpsServer, request as httpsRequest } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text as readText } from 'node:stream/consumers'
import { claimPorts, eventually, makeCertificate } from '@waiter/testkit'

const LOOPBACK = '127.0.0.1'
const EXTERNAL_ACCOUNT = { 'key-id': 'test', 'hmac-key': Buffer.alloc(32, 7).toString('base64url') }

/** A request to the authority. */
export interface AcmeCall {
  readonly path: string
  /** The payload of a signed request. */
  // biome-ignore lint/suspicious/noExplicitAny: a wrong guess about the shape fails the test.
  readonly payload: any
}

export interface Answer {
  readonly status: number
  readonly headers?: Readonly<Record<string, string | string[] | undefined>>
  readonly text: string
}

/** Replaces, delays or breaks Pebble's answer. `undefined` lets the call pass. */
export type Interceptor = (call: AcmeCall) => Promise<Answer | 'break' | undefined> | Answer | 'break' | undefined

/**
 * Starts Pebble and its DNS server on loopback. Every name resolves to loopback, and 15 % of the nonces are rejected.
 * Valid authorizations are used again, as with Let's Encrypt.
 * Two proxies stand around it: one records Waiter's calls and adds renewal information, which Pebble 2.4 lacks. The other
 * passes Pebble's HTTP-01 requests to the routers in turn, except for names that begin with `elsewhere`.
 */
export async function startPebble() {
  const ports = await claimPorts()
  const [front, back, management, dns, dnsManagement, challenges, unused] = Array.from(
    { length: 7 },
    (_, index) => ports.first + index,
  ) as [number, number, number, number, number, number, number]
  const folder = mkdtempSync(join(tmpdir(), 'waiter-pebble-'))
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text)
    return join(folder, name)
  }
  const identity = await makeCertificate({ names: [LOOPBACK] })
  const caFile = write('cert.pem', identity.cert)
  const pebble = {
    listenAddress: `${LOOPBACK}:${back}`,
    managementListenAddress: `${LOOPBACK}:${management}`,
    certificate: caFile,
    privateKey: write('key.pem', identity.key),
    httpPort: challenges,
    tlsPort: unused,
    externalAccountBindingRequired: true,
    externalAccountMACKeys: { [EXTERNAL_ACCOUNT['key-id']]: EXTERNAL_ACCOUNT['hmac-key'] },
  }
  const children = [
    run('pebble-challtestsrv', [
      ...['-dns01', `${LOOPBACK}:${dns}`, '-management', `${LOOPBACK}:${dnsManagement}`],
      ...['-defaultIPv6', '', '-http01', '', '-https01', '', '-tlsalpn01', ''],
    ]),
    run('pebble', [
      '-strict',
      '-dnsserver',
      `${LOOPBACK}:${dns}`,
      '-config',
      write('config', JSON.stringify({ pebble })),
    ]),
  ]
  const agent = new Agent({ keepAlive: true, ca: identity.cert })
  const send = async (port: number, options: object, body = ''): Promise<Answer> => {
    const request = httpsRequest({ host: LOOPBACK, port, agent, ...options }).end(body)
    const [response] = (await once(request, 'response')) as [IncomingMessage]
    return { status: response.statusCode ?? 0, headers: response.headers, text: await readText(response) }
  }
  const state = {
    /** The calls that Pebble has accepted. */
    accepted: [] as AcmeCall[],
    rejectedNonces: 0,
    intercept: (() => undefined) as Interceptor,
    /** The HTTP ports of the routers that get the challenges. */
    routerPorts: [] as readonly number[],
    /** The ports that have answered a challenge with 200. */
    answeringPorts: new Set<number>(),
  }
  const pass = async (request: IncomingMessage): Promise<Answer | 'break'> => {
    const { url: path = '', method, headers } = request
    const body = await readText(request)
    const payload = body === '' ? '' : Buffer.from(JSON.parse(body).payload, 'base64url').toString()
    const call = { path, payload: payload === '' ? undefined : JSON.parse(payload) }
    const own = await state.intercept(call)
    if (own !== undefined) return own
    const answer = await send(back, { path, method, headers }, body)
    if (answer.status < 300) state.accepted.push(call)
    else if (answer.text.includes('badNonce')) state.rejectedNonces += 1
    if (path !== '/dir') return answer
    return {
      status: 200,
      text: JSON.stringify({ ...JSON.parse(answer.text), renewalInfo: `https://${headers.host}/ari` }),
    }
  }
  const proxy = createHttpsServer(identity, (request, response) => {
    void pass(request)
      .catch(() => 'break' as const)
      .then(answer =>
        answer === 'break' ? response.destroy() : response.writeHead(answer.status, answer.headers).end(answer.text),
      )
  }).listen(front, LOOPBACK)
  let turn = 0
  const balancer = createHttpServer(({ url: path, headers }, response) => {
    const port = state.routerPorts[turn++ % state.routerPorts.length]
    if (port === undefined || headers.host?.startsWith('elsewhere')) return void response.writeHead(404).end()
    httpRequest({ host: LOOPBACK, port, path, headers, agent: false }, answer => {
      if (answer.statusCode === 200) state.answeringPorts.add(port)
      answer.pipe(response.writeHead(answer.statusCode ?? 502))
    })
      .on('error', () => response.destroy())
      .end()
  }).listen(challenges, LOOPBACK)
  const dnsUrl = `http://${LOOPBACK}:${dnsManagement}`
  const changeDns = async (action: string, host: string): Promise<boolean> =>
    (await fetch(`${dnsUrl}/${action}`, { method: 'POST', body: JSON.stringify({ host }) })).ok
  const stop = (): void => {
    for (const child of children) child.stdin?.end()
    for (const server of [proxy, balancer]) server.close().closeAllConnections()
    agent.destroy()
    ports.release()
    rmSync(folder, { recursive: true, force: true })
  }
  const root = await eventually(async () => {
    await changeDns('clear-txt', 'ready.test.')
    await send(back, { path: '/dir', headers: { 'user-agent': 'test' } })
    return (await send(management, { path: '/roots/0' })).text
  }, 'Pebble to start').catch(error => {
    stop()
    throw error
  })
  return Object.assign(state, {
    /** The certificate with which clients verify what Pebble issues. */
    root,
    /** The keys of the section `acme` that keep Waiter on loopback. */
    settings: {
      'agree-to-terms': true,
      directory: `https://${LOOPBACK}:${front}/dir`,
      'ca-file': caFile,
      'external-account': EXTERNAL_ACCOUNT,
      resolvers: [`${LOOPBACK}:${dns}`],
    },
    dnsUrl,
    changeDns,
    /** A port that no other test uses. */
    sparePort: (index: number): number => unused + 1 + index,
    /** The orders that Pebble has created, for one name or for all. */
    orders: (name?: string): readonly AcmeCall[] =>
      state.accepted.filter(
        ({ path, payload }) => path === '/order-plz' && (name === undefined || payload.identifiers[0].value === name),
      ),
    count: (pathPrefix: string): number => state.accepted.filter(({ path }) => path.startsWith(pathPrefix)).length,
    stop,
  })
}

/** Runs a program until its standard input closes, which also happens when the test dies. */
function run(program: string, args: readonly string[]): ChildProcess {
  return spawn('sh', ['-c', '"$@" & read -r _; kill -9 $!', 'sh', program, ...args], {
    stdio: ['pipe', 'ignore', 'ignore'],
    env: { PATH: process.env.PATH, PEBBLE_VA_NOSLEEP: '1', PEBBLE_WFE_NONCEREJECT: '15', PEBBLE_AUTHZREUSE: '100' },
  })
}
