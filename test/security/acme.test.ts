import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { Agent, get } from 'node:https'
import { join } from 'node:path'
import { text as readText } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls'
import { eventually, fastKitchenCommand, makeCertificate, type StartedWaiter } from '@waiter/testkit'
import { missingRedis, RedisServer } from '@waiter/testkit/redis'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { controlPidOf, seeLeader } from '../support/control-nodes.ts'
import { type Answer, startPebble } from '../support/pebble.ts'
import { missing } from '../support/programs.ts'
import { helloService, postToken } from '../support/services.ts'
import { createHosts, untilVoters } from '../support/several-hosts.ts'

const skip = missing('pebble', 'pebble-challtestsrv', 'curl')
const SLOW = { timeoutMs: 180_000, everyMs: 250 }
/** Sets and removes TXT records in Pebble's DNS server, and notes its arguments. */
const DNS_SCRIPT = `echo "$3 $4" >> "$2"
[ "$3" = present ] && action=set-txt || action=clear-txt
exec curl --noproxy '*' -fsS -d "{\\"host\\": \\"$4\\", \\"value\\": \\"$5\\"}" "$1/$action"`

// tap's limit is for the whole file. Beside other tests on two cores, this one takes several minutes.
t.setTimeout(900_000)

t.test('three hosts get their certificates from Pebble', { skip }, async t => {
  const pebble = await startPebble()
  t.teardown(pebble.stop)
  const hosts = createHosts(t)
  const [dnsScript, dnsLog] = [join(hosts.root, 'dns.sh'), join(hosts.root, 'dns.log')]
  writeFileSync(dnsScript, DNS_SCRIPT)
  const acme = {
    ...pebble.settings,
    domains: ['example.test'],
    'dns-command': ['/bin/sh', dnsScript, pebble.dnsUrl, dnsLog],
  }
  const securePortOf = (host: string): number => pebble.sparePort('abcd'.indexOf(host))
  const securePorts = ['a', 'b', 'c'].map(securePortOf)
  const everStarted: StartedWaiter[] = []
  const start = async (host: string, seeds: readonly StartedWaiter[] = [], args: readonly string[] = []) => {
    const options = { 'ssl-port': securePortOf(host), 'ssl-min-version': 'TLSv1.3' }
    const config = { hostname: ['localhost', 'waiter.example.test'], 'server-options': options, acme }
    const waiter = await hosts.start(host, seeds, args, { config })
    everStarted.push(waiter)
    return waiter
  }
  const shakeHands = (servername: string, port: number, options: ConnectionOptions = {}) =>
    readSerial({ port, servername, ca: pebble.root, ...options })
  const untilServed = (name: string, ports = securePorts) =>
    eventually(() => Promise.all(ports.map(port => shakeHands(name, port))), `a certificate for ${name}`, {
      timeoutMs: SLOW.timeoutMs,
    })
  const fetchSecurely = async (servername: string, port: number, agent: Agent | false = false) => {
    const request = get({ host: '127.0.0.1', port, servername, ca: pebble.root, agent, headers: { host: servername } })
    const [response] = (await once(request, 'response')) as [IncomingMessage]
    const socket = response.socket as TLSSocket
    await readText(response)
    return { status: response.statusCode, socket }
  }
  /** The leader asks only the connected routers about a challenge, but the authority may reach any router. */
  const untilRouters = (count: number) =>
    eventually(
      async () => Object.keys((await a.api('/state')).routers).length === count || undefined,
      `${count} routers`,
      SLOW,
    )
  /** On a busy machine, a passing error such as `routers` may come before the expected one. */
  const untilState = (token: string, state: string, error: string | null = null) =>
    eventually(
      async () => {
        const [certificate] = (await a.api(`/overview?name=${token}`)).services[0].certificates
        return certificate.state === state && certificate.error === error ? certificate : undefined
      },
      `the certificate of ${token} to be ${state}, with the error ${error}`,
      SLOW,
    )
  const adviseRenewal = (): Answer => {
    const [start, end] = [Date.now() - 2_000, Date.now() - 1_000].map(ms => new Date(ms).toISOString())
    return { status: 200, text: JSON.stringify({ suggestedWindow: { start, end } }) }
  }
  /** Waits until the leader has asked for advice on every certificate, so that the next question is about a new one. */
  const untilAllAdvised = () =>
    eventually(() => questions.size === pebble.count('/certZ/') || undefined, 'all questions', SLOW)
  const questions = new Set<string>()
  const intercept = (interceptor: typeof pebble.intercept = () => undefined): void => {
    pebble.intercept = call => {
      if (call.path.startsWith('/ari/')) questions.add(call.path)
      return interceptor(call)
    }
  }

  // The first order waits until the test knows the port of the first router.
  const firstStart = Promise.withResolvers<undefined>()
  intercept(() => firstStart.promise)
  let a = await start('a')
  await t.rejects(shakeHands('waiter.example.test', securePortOf('a')), 'Waiter starts without any certificate')
  pebble.routerPorts = [a.port]
  firstStart.resolve(undefined)
  await untilServed('waiter.example.test', [securePortOf('a')])
  let all = [a, await start('b', [a]), await start('c', [a])]
  pebble.routerPorts = all.map(({ port }) => port)
  await untilVoters(a, ['a-1', 'b-1', 'c-1'])
  await untilRouters(3)
  const { runHere: run, directory, remove } = createCommandLine(a.url)
  t.teardown(remove)

  await t.test('a new token answers over verified HTTPS on all nodes', async t => {
    const startedMs = performance.now()
    await postToken(a, 'shop.example.test', helloService('shop'))
    await untilServed('shop.example.test')
    for (const port of securePorts) t.equal((await fetchSecurely('shop.example.test', port)).status, 200)
    t.comment(`from the write of the token to three answers: ${Math.round(performance.now() - startedMs)} ms`)
    await t.rejects(
      shakeHands('shop.example.test', securePorts[0]!, { maxVersion: 'TLSv1.2' }),
      'ssl-min-version holds',
    )
    await t.rejects(shakeHands('unknown.example.test', securePorts[0]!), 'an unknown name gets no certificate')
    const unknown = { path: '/.well-known/acme-challenge/unknown', headers: { host: 'shop.example.test' } }
    t.match((await a.request(unknown)).text, /Hello/, 'an unknown challenge goes on to the service')
  })

  await t.test('100 tokens give 100 certificates and one account', async t => {
    const before = { orders: pebble.orders().length, certificates: pebble.count('/finalize-order/') }
    const names = Array.from({ length: 100 }, (_, index) => `site-${index}.example.test`)
    const startedMs = performance.now()
    await postToken(a, 'outside.example.invalid', helloService('outside'))
    for (const name of names) await postToken(a, name, helloService('site'))
    const serials = new Set<string>()
    for (const name of names) serials.add((await untilServed(name, [securePortOf('c')]))[0]!)
    t.comment(`${Math.round(performance.now() - startedMs)} ms, ${pebble.rejectedNonces} rejected nonces`)
    t.equal(serials.size, 100)
    t.equal(pebble.orders().length - before.orders, 100, 'and the name outside the domains has caused no order')
    t.equal(pebble.count('/finalize-order/') - before.certificates, 100)
    t.equal(pebble.count('/sign-me-up'), 1)
    t.ok(pebble.rejectedNonces > 0)
    t.equal(pebble.answeringPorts.size, 3, 'every router has answered challenges')
    t.match(await untilState('outside.example.invalid', 'skipped'), { reason: /not within acme\.domains/ })
  })

  await t.test('a wildcard is proved by DNS, and covers the names below it', async t => {
    await postToken(a, 'previews', helloService('previews', { hosts: ['*.preview.example.test/app'] }))
    await postToken(a, 'pr-7.preview.example.test', helloService('preview'))
    await untilServed('pr-7.preview.example.test')
    t.equal(pebble.orders('*.preview.example.test').length, 1)
    t.equal(pebble.orders('pr-7.preview.example.test').length, 0)
    const record = '_acme-challenge.preview.example.test.'
    t.equal(readFileSync(dnsLog, 'utf8'), `present ${record}\ncleanup ${record}\n`)
  })

  await t.test('waiter deploy waits for the certificate, and prints the HTTPS address', async t => {
    const settings = {
      cmd: fastKitchenCommand(),
      hosts: ['www.example.test/blog', 'elsewhere.example.test'],
    }
    writeFiles(join(directory, 'blog'), { 'waiter-app.yaml': settings, 'index.html': '' })
    t.match(await run(['deploy', 'blog']), {
      code: 0,
      stdout: `https://www.example.test:${securePortOf('a')}/blog\n`,
      stderr:
        /Certificate of www\.example\.test: valid.*\n.*elsewhere\.example\.test: failing\. The authority reports \(unauthorized\)/,
    })
  })

  await t.test('the status, the metrics and /status show what fails', async t => {
    const limited = { type: 'urn:ietf:params:acme:error:rateLimited', detail: 'too many certificates' }
    intercept(({ payload }) =>
      payload?.identifiers?.[0].value === 'limited.example.test'
        ? { status: 429, headers: { 'retry-after': '86400' }, text: JSON.stringify(limited) }
        : undefined,
    )
    await pebble.changeDns('set-servfail', 'late.example.test')
    for (const name of ['limited', 'late']) await postToken(a, `${name}.example.test`, helloService(name))
    const status = await untilState('limited.example.test', 'failing', 'rateLimited')
    t.ok(Date.parse(status['next-attempt']) > Date.now() + 23 * 3_600_000, 'Retry-After is obeyed')
    await untilState('late.example.test', 'failing', 'no-address')
    t.equal(pebble.orders('late.example.test').length, 0)
    await pebble.changeDns('clear-servfail', 'late.example.test')
    for (const command of ['status', 'explain']) {
      const { stdout } = await run([command, 'limited.example.test'])
      t.match(
        stdout.replaceAll(/\s+/g, ' '),
        /failing\. The authority reports \(rateLimited\): too many certificates\. Next try/,
      )
    }
    const page = (await a.request({ path: '/metrics?format=prometheus' })).text
    t.match(page, 'waiter_certificate_state{name="limited.example.test",state="failing",error="rateLimited"} 1')
    t.match(page, /^waiter_certificates\{state="failing"\} [23]$/m)
    t.match(page, /^waiter_certificate_expiry_timestamp_seconds\{name="shop.example.test"\} \d+$/m)
    t.match((await a.api('/status')).warnings, [/^\d certificates cannot be ordered or renewed/])
    await untilServed('late.example.test')
  })

  await t.test('a renewal under load fails no request and closes no connection', async t => {
    await untilAllAdvised()
    const advice = Promise.withResolvers<Answer>()
    intercept(({ path }) => (path.startsWith('/ari/') ? advice.promise : undefined))
    const known = new Set(questions)
    const name = 'busy.example.test'
    // The service starts first, because the leader waits only 30 s for the advice that this test holds back.
    const settings = { 'concurrency-level': 10, 'min-instances': 1 }
    await postToken(a, 'busy', helloService('busy', settings))
    await a.request({ path: '/', headers: { 'x-waiter-token': 'busy' } })
    await postToken(a, 'busy', helloService('busy', { ...settings, hosts: [name] }))
    const [oldSerial] = await untilServed(name)
    const question = await eventually(() => [...questions].find(path => !known.has(path)), 'the question')
    t.match(Buffer.from(question.split('.')[1]!, 'base64url').toString('hex'), new RegExp(`^(00)?${oldSerial}$`, 'i'))
    const agent = new Agent({ keepAlive: true })
    t.teardown(() => agent.destroy())
    const [statuses, keptSockets] = [[] as (number | undefined)[], new Set<TLSSocket>()]
    let isLoading = true
    t.teardown(() => {
      isLoading = false
    })
    const load = securePorts.map(async port => {
      for (; isLoading; await delay(10)) {
        const [kept, fresh] = await Promise.all([fetchSecurely(name, port, agent), fetchSecurely(name, port)])
        statuses.push(kept.status, fresh.status)
        keptSockets.add(kept.socket)
      }
    })
    await eventually(() => statuses.length >= 30 || undefined, 'requests before the renewal')
    intercept()
    advice.resolve(adviseRenewal())
    await eventually(
      async () => !(await untilServed(name)).includes(oldSerial!) || undefined,
      'the new certificate',
      SLOW,
    )
    const count = statuses.length
    await eventually(() => statuses.length >= count + 30 || undefined, 'requests after the renewal')
    isLoading = false
    await Promise.all(load)
    t.comment(`${statuses.length} requests`)
    t.strictSame(new Set(statuses), new Set([200]))
    t.equal(keptSockets.size, 3)
    t.equal(`/ari/${pebble.orders(name)[1]?.payload.replaces}`, question)
  })

  await t.test('while the authority is down, the old certificate serves and /status warns', async t => {
    await untilAllAdvised()
    const { warnings: before } = await a.api('/status')
    let isDown = false
    intercept(({ path }) => {
      if (isDown) return 'break'
      isDown = path.startsWith('/ari/')
      return isDown ? adviseRenewal() : undefined
    })
    await postToken(a, 'old.example.test', helloService('old'))
    await untilState('old.example.test', 'renewal-failing', 'unreachable')
    t.equal((await untilServed('old.example.test')).length, 3)
    await eventually(
      async () => /^3 certificates/.test((await a.api('/status')).warnings[0]) || undefined,
      `more than ${before}`,
    )
    intercept()
    await untilState('old.example.test', 'valid')
  })

  await t.test('a new leader resumes the order of a killed one', async t => {
    const finalizing = Promise.withResolvers<void>()
    const killed = Promise.withResolvers<'break'>()
    intercept(({ path }) => {
      if (!path.startsWith('/finalize-order/')) return undefined
      finalizing.resolve()
      return killed.promise
    })
    await postToken(a, 'killed.example.test', helloService('killed'))
    await finalizing.promise
    const { leaderId } = await seeLeader(a, a.port)
    intercept()
    process.kill(controlPidOf(all.find(({ nodes }) => nodes[0]?.id === leaderId)!, leaderId), 'SIGKILL')
    killed.resolve('break')
    await untilServed('killed.example.test')
    t.equal(pebble.orders('killed.example.test').length, 1)
  })

  await t.test('no response, snapshot or log has a private key', async t => {
    const paths = ['/overview', '/state/tls', '/state/kv-store?include=tokens', '/settings', '/cluster/snapshot']
    for (const path of paths) {
      // The router may still be looking for the new leader.
      const text = await eventually(async () => {
        const answer = await a.request({ path })
        return answer.status === 200 ? answer.text : undefined
      }, path)
      t.notMatch(text, /PRIVATE KEY|MIGHAgEAMBMG/)
      t.notMatch(text, acme['external-account']['hmac-key'])
      if (path === '/cluster/snapshot') t.match(text, 'certificates/shop.example.test')
    }
    for (const waiter of everStarted) t.notMatch(waiter.log(), /PRIVATE KEY|MIGHAgEAMBMG|sealedKey/)
  })

  await t.test('after a restart of all nodes, HTTPS works without a leader, and nothing is ordered again', async t => {
    const countOthers = () => pebble.orders().length - pebble.orders('elsewhere.example.test').length
    const before = countOthers()
    const [serial] = await untilServed('shop.example.test')
    await Promise.all(all.map(waiter => waiter.kill9()))
    pebble.routerPorts = []
    intercept(() => 'break')
    const starting = start('a')
    t.strictSame(await untilServed('shop.example.test', [securePortOf('a')]), [serial], 'one host of three serves')
    all = await Promise.all([starting, start('b'), start('c')])
    a = all[0]!
    const router = await start('d', [a], ['--roles', 'router'])
    t.strictSame(await untilServed('shop.example.test', [securePortOf('d')]), [serial], 'a router-only host serves')
    await untilRouters(4)
    pebble.routerPorts = [router.port]
    intercept()
    await postToken(a, 'last.example.test', helloService('last'))
    await untilServed('last.example.test')
    t.equal(countOthers(), before + 1)
    t.equal(pebble.count('/sign-me-up'), 1)
    t.strictSame(
      (await a.api('/state/tls')).state.acme
        .filter(({ state }: { state: string }) => state !== 'valid')
        .map(({ name }: { name: string }) => name)
        .sort(),
      ['elsewhere.example.test', 'limited.example.test'],
    )
  })
})

t.test('one host with Redis, a certificate file and a webroot', { skip: skip || missingRedis() }, async t => {
  const pebble = await startPebble()
  t.teardown(pebble.stop)
  const redis = await RedisServer.start()
  t.teardown(() => redis.stop())
  const hosts = createHosts(t)
  const file = await makeCertificate({ names: ['file.example.test'], days: 60 })
  writeFiles(hosts.root, { 'site.pem': file.cert + file.key, 'webroot/.well-known/acme-challenge/other': 'proof' })
  const [pem, port] = [join(hosts.root, 'site.pem'), pebble.sparePort(0)]
  const start = async (host: string, prefix: string, passwords: readonly string[], email?: string) => {
    const config = {
      'kv-config': { kind: 'redis', redis: { ...redis.address, 'key-prefix': prefix } },
      'password-store-config': { configured: { passwords } },
      'server-options': {
        'ssl-port': port,
        certificates: [{ cert: pem, key: pem }],
        'acme-webroot': join(hosts.root, 'webroot'),
      },
      acme: { ...pebble.settings, domains: ['example.test'], email },
    }
    const waiter = await hosts.start(host, [], [], { config })
    pebble.routerPorts = [waiter.port]
    return waiter
  }
  const untilServed = (servername: string, ca = pebble.root) =>
    eventually(() => readSerial({ port, servername, ca }), `a certificate for ${servername}`, SLOW)
  const [oldSecret, newSecret] = ['the old cluster secret', 'the new cluster secret']

  const first = await start('a', 'first', [oldSecret])
  for (const name of ['file', 'shop']) await postToken(first, `${name}.example.test`, helloService(name))
  const serial = await untilServed('shop.example.test')
  t.ok(await untilServed('file.example.test', file.cert))
  t.equal((await first.request({ path: '/.well-known/acme-challenge/other' })).text, 'proof')
  t.notMatch(await redis.call('keys', '*'), /certificates|acme/)
  await first.stop()

  const rotated = await start('a', 'first', [newSecret, oldSecret], 'new@example.test')
  const change = await eventually(
    () => pebble.accepted.find(({ path }) => path.startsWith('/my-account/')),
    'the new email',
    SLOW,
  )
  t.strictSame(change.payload, { contact: ['mailto:new@example.test'] })
  await postToken(rotated, 'second.example.test', helloService('second'))
  await untilServed('second.example.test')
  const { text: snapshot } = await rotated.request({ path: '/cluster/snapshot' })
  await rotated.stop()

  const restored = await start('b', 'restored', [newSecret])
  const answer = await restored.request({ method: 'POST', path: '/cluster/restore', body: snapshot })
  t.equal(answer.status, 200, 'the snapshot is restored', answer)
  t.equal(await untilServed('shop.example.test'), serial, 'a new cluster with only the new secret serves it')
  await postToken(restored, 'third.example.test', helloService('third'))
  await untilServed('third.example.test')
  t.strictSame(
    pebble.orders().map(({ payload }) => payload.identifiers[0].value.split('.')[0]),
    ['shop', 'second', 'third'],
  )
  t.equal(pebble.count('/sign-me-up'), 1)
})

/** Makes a verified handshake, and returns the serial number of the certificate. */
async function readSerial(options: ConnectionOptions): Promise<string> {
  const socket = connect({ host: '127.0.0.1', ...options })
  await once(socket, 'secureConnect')
  const { serialNumber } = socket.getPeerCertificate()
  socket.destroy()
  return serialNumber
}
