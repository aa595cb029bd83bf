/** Sends the same requests and commands to the latest release and to today's code. See `test/released/README.md`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, type StartWaiterOptions, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { LATEST_RELEASE, RECORDED_CONFIG, unpackPrograms } from '../support/released.ts'
import { COMMANDS } from './commands.ts'
import { CORRECTIONS, type Correction } from './corrections.ts'
import { readManual } from './documented.ts'
import { isMemberOfLostExport, LIBRARIES } from './libraries.ts'
import { LOGS } from './logs.ts'
import type { Probe, Subject } from './probe.ts'
import { LAST_REQUESTS, REQUESTS } from './requests.ts'
import { TEAM, TEAM_CONFIG } from './team.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
/** One release may be ahead of the other: a line is not logged yet, or a report has not arrived. */
const CATCH_UP_MS_MAX = 10_000

async function start(options: StartWaiterOptions): Promise<Subject> {
  const directory = mkdtempSync(join(tmpdir(), 'waiter-compatibility-test-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const waiter = await startWaiter(options)
  t.teardown(() => waiter.stop())
  return { waiter, directory, programs: options.programs ?? ROOT }
}

const programs = unpackPrograms(LATEST_RELEASE)
const startBoth = (config: Record<string, unknown>) =>
  Promise.all([start({ config, ...programs.options }), start({ config })])
const [oneUser, severalUsers] = await Promise.all([startBoth(RECORDED_CONFIG), startBoth(TEAM_CONFIG)])
// Both releases get the request, because their metrics count it.
const [openApi] = await Promise.all(oneUser.map(({ waiter }) => waiter.request({ path: '/openapi.json' })))
const isDocumented = readManual(openApi!.text)
const needed = new Set<Correction>()

/** Returns the documented facts of the release that are gone without a correction, and what has taken their place. */
async function compare(
  probe: Probe,
  [released, today]: readonly [Subject, Subject],
): Promise<{ gone: string[]; added: string[] }> {
  const observe = async (subject: Subject) => new Set(await probe.observe(subject))
  const [before, after] = await Promise.all([observe(released), observe(today)])
  const gone = [...before].filter(fact => {
    if (after.has(fact) || !isDocumented(fact)) return false
    if (isMemberOfLostExport(fact, after)) return false
    const correction = CORRECTIONS.find(one => one.probe === probe.name && one.facts.test(fact))
    if (correction !== undefined) needed.add(correction)
    return correction === undefined
  })
  return { gone, added: [...after].filter(fact => !before.has(fact)) }
}

for (const [title, probes] of Object.entries({
  requests: REQUESTS,
  commands: COMMANDS,
  'the last requests': LAST_REQUESTS,
  'several users': TEAM,
  logs: LOGS,
  libraries: LIBRARIES,
}))
  t.test(`${title} give the results of ${LATEST_RELEASE}`, async t => {
    const subjects = probes === TEAM ? severalUsers : oneUser
    for (const probe of probes) {
      let difference = await compare(probe, subjects)
      const agree = async () => {
        difference = await compare(probe, subjects)
        return difference.gone.length === 0 || undefined
      }
      if (difference.gone.length > 0 && probe.isRepeatable)
        await eventually(agree, probe.name, { timeoutMs: CATCH_UP_MS_MAX }).catch(() => undefined)
      t.strictSame(difference.gone, [], probe.name, { added: difference.added })
    }
  })

t.test('only what the manual names is compared', async t => {
  const promised = [
    'status 200',
    'exit code 1',
    'header x-cid',
    'key .env.A[].owner = anna',
    'line 1: waiter-service-1',
  ]
  promised.push(
    'metric waiter_instances_healthy',
    'waiter logs takes --file',
    '. exports RaftNode',
    'line 1: Ping successful.',
  )
  const others = [
    'header x-unheard-of = 1',
    'key .owner.unheard-of: string',
    'line 2: Nobody wrote this.',
    '. member A.unheardOf',
  ]
  t.strictSame([...promised, ...others].filter(isDocumented), promised)
})

t.test('every correction names a real difference', async t => {
  t.strictSame(
    CORRECTIONS.filter(correction => !needed.has(correction)),
    [],
  )
})
