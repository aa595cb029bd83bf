import { silentLogger } from '@waiter/base'
import { type OutputPage, type OutputQuery, schedulerClock } from '@waiter/schedulers'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { readPlatformOutput } from '../../../schedulers/src/composite/platform-output.ts'
import type { ApiClient, Query } from '../../src/kubernetes/api/api-client.ts'
import {
  LAST_OUTPUT_BYTES_MAX,
  LAST_OUTPUT_INSTANCES_MAX,
  LastOutput,
} from '../../src/kubernetes/output/last-output.ts'
import { PodLogs } from '../../src/kubernetes/output/pod-logs.ts'
import type { ClusterCache } from '../../src/kubernetes/state/cluster-cache.ts'
import type { PodFacts } from '../../src/kubernetes/state/read-pod.ts'

const ALL: OutputQuery = {
  serviceIds: ['s'],
  instance: '',
  sinceMs: 0,
  untilMs: Number.MAX_SAFE_INTEGER,
  after: {},
  linesMax: 1e6,
  charsMax: 1e6,
}

/** The logs of a leader whose pods are all gone once it has seen them terminate. */
function createLogs(answer: (query: Query) => string) {
  const api = { open: async (_: string, query: Query) => [Buffer.from(answer(query))] } as unknown as ApiClient
  const lastOutput = new LastOutput({
    api,
    clock: schedulerClock,
    signal: new AbortController().signal,
    log: silentLogger,
  })
  const logs = new PodLogs({ api, lastOutput, cache: { services: new Map() } as ClusterCache })
  const driver = { readLog: logs.read.bind(logs), listKeptOutput: logs.listKept.bind(logs) }
  const end = (instanceId: string, serviceId = 's'): void => {
    const runs = [{ instanceId, restarts: 0, startedAtMs: 1, end: null }]
    lastOutput.notePod({ name: 'p', namespace: 'n', serviceId, isTerminating: true, runs } as unknown as PodFacts)
  }
  const untilKept = (instanceId: string, serviceId = 's') =>
    eventually(() => lastOutput.find({ serviceId, instanceId }), 'the copy')
  return { lastOutput, driver, end, untilKept }
}

t.test('a reader who follows a long log gets exactly its remaining lines after the pod has gone', async t => {
  const early = 'an early line\n'.repeat(10_000)
  const { lastOutput, driver, end, untilKept } = createLogs(query => (query['tailLines'] ? '' : `${early}bye\n`))
  lastOutput.noteRead('s.1')
  end('s.1')
  const { bytes } = await untilKept('s.1')
  t.ok(bytes.length <= LAST_OUTPUT_BYTES_MAX && bytes.toString().startsWith('an early line\n'), 'whole lines are kept')
  const [{ source }] = (await readPlatformOutput(driver, [], ALL)) as [OutputPage]
  const [page] = (await readPlatformOutput(driver, [], { ...ALL, after: { [source]: early.length } })) as [OutputPage]
  t.strictSame([page.chunks.map(({ text }) => text), page.end], [['bye'], early.length + 4])
})

t.test('a crash loop does not displace the output of other services', async t => {
  const { lastOutput, end, untilKept } = createLogs(() => 'line\n')
  end('other.1', 'other')
  for (let run = 0; run < 100; run++) end(`s.${run}`)
  await untilKept('s.99')
  t.strictSame([lastOutput.list(['s']).length, lastOutput.list(['other']).length], [LAST_OUTPUT_INSTANCES_MAX, 1])
  t.equal(lastOutput.find({ serviceId: 's', instanceId: 'other.1' }), undefined, 'an instance belongs to its service')
})

t.test("an instance does not keep the next run's log, and a crash is kept even if its log is gone", async t => {
  // The kubelet has restarted the container before Waiter asks, and removes the first run before Waiter asks again.
  const answer = (query: Query): string => (query['previous'] ? 'unable to retrieve container logs for c' : 'goodbye\n')
  for (const [output, expected] of [
    ['crashing\n', 'crashing\n'],
    ['', undefined],
  ]) {
    const { lastOutput, end, untilKept } = createLogs(answer)
    end('s.0')
    await untilKept('s.0')
    const runs = [
      { instanceId: 's.0', end: { output } },
      { instanceId: 's.1', end: null },
    ]
    lastOutput.notePod({ name: 'p', namespace: 'n', serviceId: 's', isTerminating: true, runs } as unknown as PodFacts)
    await untilKept('s.1')
    t.equal(lastOutput.find({ serviceId: 's', instanceId: 's.0' })?.bytes.toString(), expected)
  }
})

t.test('an ended instance without output is left out, unless the reader names it', async t => {
  const { driver, end } = createLogs(() => 'unable to retrieve container logs for containerd://1f')
  end('s.1')
  await new Promise(setImmediate)
  const records = [{ serviceId: 's', instanceId: 's.1', startedAtMs: 1, endedAtMs: 2 }]
  t.strictSame(await readPlatformOutput(driver, records, ALL), [])
  t.match(await readPlatformOutput(driver, records, { ...ALL, instance: '.1' }), [
    { warning: /has no log of instance/ },
  ])
})
