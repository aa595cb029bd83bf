/** Causes the condition of each alert, and lets a real Prometheus evaluate the shipped rules with shorter times. */
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { backendCommand, eventually, freePort, makeCertificate, type StartedWaiter, startWaiter } from '@waiter/testkit'
import { RedisServer } from '@waiter/testkit/redis'
import t, { type Test } from 'tap'
import { parse } from 'yaml'
import { openMarathonDouble } from '../platforms/marathon/double.ts'
import { controlPidOf, untilLed } from '../support/control-nodes.ts'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { MAY_ISOLATE } from '../support/other-user.ts'
import { missing, runProgram } from '../support/programs.ts'
import { INTERVAL_SECS, startPrometheus } from '../support/prometheus.ts'
import { describeService, helloService, postToken } from '../support/services.ts'

const RULES = readFileSync('deploy/grafana/alerts.yaml', 'utf8')
const ALERTS: { alert: string; for: string; annotations: Record<string, string> }[] = parse(RULES)
  .groups.flatMap(({ rules }: { rules: object[] }) => rules)
  .filter((rule: object) => 'alert' in rule)
/** A minute of a window lasts four seconds, and an alert fires at its second evaluation. */
const SHORT_RULES = RULES.replaceAll(/(?<=\[|offset )(\d+)m\b/g, (_, minutes) => `${minutes * 4}s`).replaceAll(
  /for: \d+m/g,
  `for: ${INTERVAL_SECS}s`,
)
/** A start, an election or a busy machine meets the conditions of these alerts for a moment. */
const PASSING =
  /Waiter(Down|NodeDown|NoLeader|ControlNodeDown|RouterCutOff|RoutersBusy|RouterLags|SlowDisk|RedisDown|PlatformDown|RequestsWait)/
const PATIENT = { timeoutMs: 120_000, everyMs: 1_000 }
const DISK_MIB = 64
/** Mounts a small disk over the data directory, in a mount namespace that ends with Waiter. */
const ON_SMALL_DISK = `for word; do [ "$last" = --config ] && file=$word; last=$word; done
config=$(cat "$file")
mount -t tmpfs -o size=${DISK_MIB}m none "$(dirname "$file")"
printf %s "$config" >"$file"
exec "$@"`
const wrapper = ['unshare', '--mount', 'sh', '-ec', ON_SMALL_DISK, 'sh']
// In CI, telemetry.test.ts runs the rule tests.
const skip =
  SKIPS_LONG_TESTS || missing('prometheus', 'redis-server') || (!MAY_ISOLATE && 'only root can mount a small disk')

t.setTimeout(900_000)

t.test('each alert links to its section of the manual', async t => {
  const sections = readFileSync('docs/operations/alerts.md', 'utf8').match(/(?<=^### )Waiter\w+$/gm)
  t.strictSame(sections?.sort(), ALERTS.map(({ alert }) => alert).sort())
  for (const { alert, annotations } of ALERTS)
    t.equal(annotations.runbook_url, `docs/operations/alerts.md#${alert.toLowerCase()}`)
})

t.test('Prometheus watches a cluster', { skip }, async t => {
  const files = t.testdir({ ...(await makeCertificate({ names: ['localhost'] })) })
  const certificate = { cert: join(files, 'cert'), key: join(files, 'key') }
  const [redis, remote] = await Promise.all([RedisServer.start(), openMarathonDouble()])
  t.teardown(() => Promise.all([redis.stop(), remote[Symbol.asyncDispose]()]))
  const nobody = `127.0.0.1:${await freePort()}`
  const waiter = await startWaiter({
    wrapper,
    args: ['--nodes', '3'],
    config: {
      'kv-config': { kind: 'redis', redis: redis.address },
      'scheduler-config': { platforms: { local: { kind: 'process' }, remote: remote.config['scheduler-config'] } },
      'server-options': { 'ssl-port': 0, certificates: [certificate] },
      acme: { 'agree-to-terms': true, domains: ['example.test'], directory: `https://${nobody}/`, resolvers: [nobody] },
    },
  })
  t.teardown(() => waiter.stop())
  const prometheus = await startPrometheus('any-name', SHORT_RULES)
  t.teardown(() => prometheus.stop())
  prometheus.scrape(waiter.ports)

  const ask = (token: string, more = {}) => waiter.request({ headers: { 'x-waiter-token': token, ...more } })
  const until = (query: string) => eventually(async () => (await prometheus.query(query))[0], query, PATIENT)
  const untilNone = (query: string) =>
    eventually(
      async () => {
        const samples = await prometheus.query(query)
        if (samples.length > 0) throw new Error(JSON.stringify(samples))
        return true
      },
      `the end of ${query}`,
      PATIENT,
    )
  const fired = new Set<string>()
  const fires = async (alert: string, labels = ''): Promise<void> => {
    // On a busy machine, an alert may fire only between two scrapes that time out, and a query may miss that moment.
    const firing = `timestamp(ALERTS{alertname="${alert}",alertstate="firing",job="any-name",${labels}})`
    await until(`max_over_time(${firing}[${PATIENT.timeoutMs}ms:1s]) > ${Date.now() / 1_000}`)
    fired.add(alert)
  }
  /** Waits until all nodes have been scraped anew, and no alert is even pending. */
  const untilQuiet = async (): Promise<void> => {
    await until(`count(timestamp(waiter_info) > ${Date.now() / 1_000}) == 3`)
    await until(`timestamp(waiter:jobs) > ${Date.now() / 1_000 + INTERVAL_SECS}`)
    await untilNone('ALERTS')
  }

  await t.test('no alert fires when it idles, starts a service, deploys a version or changes its leader', async t => {
    await untilQuiet()
    await postToken(waiter, 'shop', helloService('shop'))
    t.equal((await ask('shop')).status, 200)
    const stopAsking = keepCalling(() => ask('shop'))
    t.teardown(stopAsking)
    await postToken(waiter, 'shop', helloService('shop', { version: '2' }))
    await until('waiter_responses_total{status="200"} > 0 and on (service) waiter_service_info{version="2"}')
    const { leaderId, term } = await untilLed(waiter)
    process.kill(controlPidOf(waiter, leaderId), 'SIGKILL')
    await untilLed(waiter, term)
    await untilQuiet()
    await stopAsking()
    for (const { labels, value } of await prometheus.query('sum without (alertstate) (count_over_time(ALERTS[1h]))')) {
      const shipped = ALERTS.find(({ alert }) => alert === labels.alertname)
      t.match(labels.alertname, PASSING)
      t.ok(value * INTERVAL_SECS < Number.parseInt(shipped?.for ?? '', 10) * 60, `${labels.alertname} would not fire`)
    }
  })

  const failServices = async (t: Test): Promise<void> => {
    const backend = backendCommand(fileURLToPath(new URL('../support/versions-backend.ts', import.meta.url)))
    const one = { 'max-instances': 1 }
    await postToken(waiter, 'erring', describeService(`${backend} $PORT0 errors`, { name: 'doomed', ...one }))
    // After a failed start, requests would get an error instead of waiting.
    const neverFails = { ...one, 'grace-period-secs': 0 }
    await postToken(waiter, 'stuck', describeService('exec sleep 1000', { name: 'doomed', ...neverFails }))
    // A growing back-off would leave too few failures in the short window.
    const failsSteadily = { 'min-instances': 3, 'restart-backoff-factor': 1 }
    await postToken(waiter, 'crashing', describeService('exit 3', { name: 'doomed', ...failsSteadily }))
    await postToken(waiter, 'shop', describeService('exit 4', { name: 'shop', version: '3' }))
    await postToken(waiter, 'www.example.test', helloService('www'))
    remote.marathon.setDown(true)
    const { cert, key } = certificate
    writeFileSync(cert, (await runProgram('openssl', ['x509', '-in', cert, '-signkey', key, '-days', '0'])).stdout)
    const stops = ['erring', 'stuck', 'stuck', 'crashing', 'shop'].map(token =>
      keepCalling(() => ask(token, token === 'stuck' ? { 'x-waiter-queue-timeout': '3000' } : {})),
    )
    const failing = Promise.all([
      fires('WaiterServiceErrors', 'token="erring"'),
      fires('WaiterQueueTimeouts', 'token="stuck"'),
      fires('WaiterRequestsWaitButNothingStarts', 'token="stuck"'),
      fires('WaiterInstancesKeepFailing', 'token="crashing",reason="start-failed"'),
      fires('WaiterVersionWithdrawn', 'token="shop"'),
      fires('WaiterPlatformDown', 'platform="remote"'),
      fires('WaiterCertificateFailing', 'name="www.example.test"'),
      fires('WaiterCertificateFileExpiring', 'certificate="0"'),
    ])
    await t.resolves(failing, 'services, a platform and certificates fail')
    await Promise.all(stops.map(stop => stop()))
    t.strictSame(
      (await prometheus.query(`group by (service) (${ever('WaiterVersionWithdrawn')})`)).map(({ labels }) => labels),
      [{ service: (await until('waiter_service_info{version="3"}')).labels.service }],
    )
    remote.marathon.setDown(false)
    await until('waiter_instance_starts_total{service=~".*doomed.*"}')
    for (const token of ['erring', 'stuck', 'crashing'])
      t.equal((await waiter.request({ method: 'DELETE', path: `/token?token=${token}` })).status, 200)
    await t.resolves(untilNone('{__name__=~"waiter_.+",service=~".*doomed.*"}'), 'the series of deleted tokens go away')
  }

  const failRedis = async (t: Test): Promise<void> => {
    await redis.call('CONFIG', 'SET', 'min-replicas-to-write', 1)
    await t.resolves(fires('WaiterRedisReadOnly'))
    await redis.call('CONFIG', 'SET', 'min-replicas-to-write', 0)
    await redis.call('FLUSHALL')
    await t.resolves(fires('WaiterRedisLostTokens'))
    await untilNone('ALERTS{alertname="WaiterRedisDown"}')
    await redis.kill()
    await t.resolves(fires('WaiterRedisDown'))
    await redis.restart()
  }

  const failSmallWaiter = async (t: Test): Promise<void> => {
    const small = await startWaiter({
      wrapper,
      config: { workers: 2, 'scheduler-config': { containers: { socket: join(files, 'no-engine') } } },
    })
    t.teardown(() => small.stop())
    const onSmall = `instance="127.0.0.1:${small.port}"`
    const filler = `/proc/${small.pid}/root${small.dataDirectory}/filler`
    // Waiter's reserve takes another 5 %.
    await eventually(
      () => statSync(join(filler, '../reserve'), { throwIfNoEntry: false })?.size || undefined,
      'the reserve',
    )
    writeFileSync(filler, Buffer.alloc(DISK_MIB * 0.83 * 2 ** 20))
    prometheus.scrape([...waiter.ports, small.port])
    await t.resolves(fires('WaiterDiskNearlyFull', `${onSmall},directory="data"`))
    await t.resolves(fires('WaiterPlatformDown', 'platform=~"containers@.+"'))
    t.strictSame(await prometheus.query(ever('WaiterDiskFull')), [])
    await t.resolves(whileStopped(pidsOf(small, 'router').slice(1), () => fires('WaiterRouterHangs', onSmall)))
    await t.resolves(whileStopped(pidsOf(small, 'control'), () => fires('WaiterRouterCutOff', onSmall)))
    t.throws(() => writeFileSync(filler, Buffer.alloc(DISK_MIB * 2 ** 20), { flag: 'a' }), { code: 'ENOSPC' })
    await t.resolves(fires('WaiterDiskFull', `${onSmall},directory="data"`))
    await until(`waiter_disk_used_bytes{${onSmall},directory="data",kind="other"} > ${(DISK_MIB / 2) * 2 ** 20}`)
    await small.stop()
  }

  // Each step mostly waits for Prometheus, so the two Waiters fail at the same time.
  await t.test('services, platforms, certificates, Redis, a disk and routers fail', async t => {
    await Promise.all([failServices(t).then(() => failRedis(t)), failSmallWaiter(t)])
  })

  await t.test('the cluster loses a node, its majority, and then all nodes', async t => {
    const { leaderId } = await untilLed(waiter)
    // The first node has the same name as the node of the small Waiter, so the later follower hangs first.
    const [other = '', node = ''] = waiter.nodes.map(({ id }) => id).filter(id => id !== leaderId)
    const port = waiter.ports[waiter.nodes.findIndex(({ id }) => id === node)]
    await whileStopped([controlPidOf(waiter, node), routerPidOf(waiter, node)], async () => {
      await t.resolves(fires('WaiterNodeDown', `instance="127.0.0.1:${port}"`))
      await t.resolves(fires('WaiterControlNodeDown', `node="${node}"`))
      await untilNone('ALERTS{alertname=~"WaiterNoLeader|WaiterDown"}')
      await t.resolves(whileStopped([controlPidOf(waiter, other)], () => fires('WaiterNoLeader')))
    })
    await waiter.stop()
    await t.resolves(fires('WaiterDown'))
  })

  t.strictSame(
    ALERTS.map(({ alert }) => alert).filter(alert => !fired.has(alert)),
    ['WaiterRoutersBusy', 'WaiterRouterLags', 'WaiterSlowDisk', 'WaiterMoreInstancesDoNotHelp'],
    'only the rule tests have full routers, a slow disk and a lasting overload',
  )
})

/** Returns a query for all series of an alert so far, which a late scrape cannot hide. */
function ever(alert: string): string {
  return `count_over_time(ALERTS{alertname="${alert}"}[1h])`
}

/** Repeats a call with pauses. @returns a function that ends the repetition */
function keepCalling(call: () => Promise<unknown>): () => Promise<void> {
  let isCalling = true
  const calling = (async () => {
    while (isCalling) await Promise.all([call().catch(() => undefined), delay(500)])
  })()
  return () => {
    isCalling = false
    return calling
  }
}

async function whileStopped(pids: readonly number[], work: () => Promise<unknown>): Promise<void> {
  for (const pid of pids) process.kill(pid, 'SIGSTOP')
  try {
    await work()
  } finally {
    for (const pid of pids) process.kill(pid, 'SIGCONT')
  }
}

function pidsOf(waiter: StartedWaiter, role: 'control' | 'router'): number[] {
  return waiter.processes(role).map(({ pid }) => pid)
}

function routerPidOf(waiter: StartedWaiter, nodeId: string): number {
  const pid = new RegExp(`"pid":(\\d+),"hostname":"[^"]*","name":"${nodeId}-router`).exec(waiter.log())?.[1]
  if (pid === undefined) throw new Error(`the router of ${nodeId} has logged nothing`)
  return Number(pid)
}
