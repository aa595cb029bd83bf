import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { Cgroup } from '../../src/process/cgroup.ts'
import { LAST_READING_MS_MAX } from '../../src/process/host-usage.ts'
import { Members } from '../../src/process/members.ts'
import { MemoryUse, parseOwnBytes } from '../../src/process/memory-use.ts'
import { readStat } from '../../src/process/process-table.ts'
import { MODES } from '../support/cgroup-modes.ts'
import { FENCE, openScheduler } from '../support/open.ts'

const ROLLUP = `5602-7ffc ---p 00000000 00:00 0    [rollup]
Rss:              900000 kB
Pss:              500000 kB
Pss_Dirty:        100000 kB
Pss_Anon:         100000 kB
Pss_File:         390000 kB
Pss_Shmem:         10000 kB
Swap:               5000 kB
SwapPss:            4000 kB
`

for (const [story, pids, want] of [
  ['are not looked for if their cgroup limits them', '5000\n', 0],
  ['are looked for if they have not joined their cgroup', '', 1],
] as const)
  t.test(`for a check of their memory, processes ${story}`, async t => {
    const folder = t.testdir({ 'waiter-a': { 'memory.max': '100', 'cgroup.procs': pids } })
    const list = t.captureFn(async () => [])
    t.equal(await new MemoryUse(Cgroup.find(`${folder}/waiter-a`)).findOveruse(list, 100, 0), null)
    t.equal(list.calls.length, want)
  })

t.test('process memory includes swap and a share of shared pages, but not the page cache', async t => {
  t.equal(parseOwnBytes(ROLLUP), 114_000 * 1024)
  t.equal(parseOwnBytes(ROLLUP.replace(/Pss_.*\n/g, '')), 504_000 * 1024, 'older kernels do not tell files apart')
  t.equal(parseOwnBytes(''), 0)
})

t.test('exact memory use is computed only when the resident sum exceeds the limit, and is cached', async t => {
  const use = new MemoryUse(null)
  const self = { ...readStat(process.pid)!, sandbox: null }
  const entries = [self, { ...self, rssBytes: 2 ** 40 }]
  t.equal(await use.measure(entries, 2 ** 41, 0), self.rssBytes + 2 ** 40, 'within the limit: the quick sum')
  const usedBytes = await use.measure(entries, 2 ** 40, 0)
  t.ok(usedBytes > 2_000_000 && usedBytes < 2 ** 33, `${usedBytes}`)
  const ended = { ...self, pid: 4_194_305, rssBytes: 2 ** 40 }
  t.equal(
    await use.measure([...entries, ended], 2 ** 41, 9_999),
    usedBytes + 2 ** 40,
    'the amount of shared memory is remembered',
  )
  t.ok((await use.measure([...entries, ended], 2 ** 41, 10_000)) < 2 ** 33, 'for a while')
})

const PREFORK = `
import http.server, os, time
shared = bytearray(os.urandom(1 << 20) * 90)
for _ in range(6):
    if os.fork() == 0:
        shared.count(b"x")
        time.sleep(1000)
http.server.HTTPServer(("", int(os.environ["PORT0"])), http.server.SimpleHTTPRequestHandler).serve_forever()
`

t.test('memory that seven processes share counts once', async t => {
  const { scheduler, view } = await openScheduler(t)
  const changes = { mem: 200, 'health-check-url': '/' }
  await scheduler.create(createExampleDefinition('s', `exec python3 -c '${PREFORK}'`, changes), 1, FENCE)
  const [instance] = await view.untilHealthy('s', 1)
  const pid = Number(instance?.extra['shell-scheduler/pid'])
  const tree = { pid, startTicks: readStat(pid)?.startTicks ?? null, sandbox: '/none', known: new Set<string>() }
  const entries = await new Members(() => null).of(tree)
  t.equal(entries.length, 7)
  const residentMb = entries.reduce((sum, entry) => sum + entry.rssBytes, 0) / 2 ** 20
  const usedMb = (await new MemoryUse(null).measure(entries, 0, 0)) / 2 ** 20
  t.ok(residentMb > 600, `${residentMb} MiB are resident`)
  t.ok(usedMb > 90 && usedMb < 200, `${usedMb} MiB are used`)
})

/** Uses 80 MiB for a moment, caches a file of 60 MiB, and shares 20 MiB with two children. */
const SPIKE = `
import http.server, os, time
spike = b"x" * (80 << 20)
del spike
with open("cached", "wb") as file:
    for _ in range(60):
        file.write(bytes(1 << 20))
shared = b"x" * (20 << 20)
for _ in range(2):
    if os.fork() == 0:
        time.sleep(1000)
http.server.HTTPServer(("", int(os.environ["PORT0"])), http.server.SimpleHTTPRequestHandler).serve_forever()
`

for (const [mode, options] of MODES)
  t.test(`the use and the past peak of an instance are reported after its stop, ${mode}`, async t => {
    const { scheduler, view, clock } = await openScheduler(t, options)
    const changes = { mem: 400, 'health-check-url': '/' }
    await scheduler.create(createExampleDefinition('s', `exec python3 -c '${SPIKE}'`, changes), 1, FENCE)
    const [instance] = await view.untilHealthy('s', 1)
    // On a busy machine, the stop would not wait long enough for the reading.
    const schedule = clock.schedule.bind(clock)
    clock.schedule = (delayMs, task) => schedule(delayMs === LAST_READING_MS_MAX ? 60_000 : delayMs, task)
    await scheduler.kill({ ...instance!, graceMs: 0, reason: 'idle' }, FENCE)
    const [usage, ...others] = await scheduler.takeUsage()
    const { measuredMs = 0, cpuMs = 0, memMbMs = 0, peakMemMb = 0 } = usage ?? {}
    t.ok(peakMemMb >= 80 && peakMemMb < 130, `the peak is ${peakMemMb} MiB`)
    t.ok(memMbMs > 0 && memMbMs / measuredMs < 100 && cpuMs > 0, JSON.stringify(usage))
    t.strictSame([others, await scheduler.takeUsage()], [[], []])
  })
