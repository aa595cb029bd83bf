// `npm run test:kubernetes`; ../README.md describes it.
import { spawnSync } from 'node:child_process'
import { parseArgs } from 'node:util'
import type { Platform } from '../platform.ts'
import { runPlatformScenario } from '../scenario.ts'
import { type ColdStart, measureColdStarts } from './cold-starts.ts'
import { realContract } from './real-contract.ts'
import { TestNamespace } from './test-namespace.ts'

const PARTS = ['cold-starts', 'contract', 'scenario']
const COLD_STARTS = 20
const INSTANCES = 20
const KILLS = 30

const { values, positionals } = parseArgs({
  options: { image: { type: 'string', default: 'debian:stable-slim' } },
  allowPositionals: true,
})
const parts = positionals.length === 0 ? PARTS : positionals
if (!parts.every(part => PARTS.includes(part))) refuse(`Usage: [--image IMAGE] [${PARTS.join('] [')}]`)
if (!process.env['KUBECONFIG']) refuse('Set KUBECONFIG to a cluster in which this test may create a namespace.')
if (spawnSync('kubectl', ['version'], { stdio: 'inherit' }).status !== 0)
  refuse('`kubectl version` failed. Install kubectl, and check KUBECONFIG.')

const namespace = new TestNamespace()
process.once('exit', () => namespace[Symbol.dispose]())
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
console.log(`Namespace: ${namespace.name}`)

const counts = { passed: 0, failed: 0 }
if (parts.includes('cold-starts')) await check('cold starts', reportColdStarts)
if (parts.includes('contract'))
  for (const { title, run } of realContract(namespace, values.image)) await check(title, run)
if (parts.includes('scenario')) await check('scenario', reportScenario)
console.log(`${counts.passed} passed, ${counts.failed} failed`)
process.exit(counts.failed === 0 ? 0 : 1)

async function check(title: string, run: () => Promise<void>): Promise<void> {
  try {
    await run()
    counts.passed += 1
    console.log(`passed ${title}`)
  } catch (error) {
    counts.failed += 1
    console.log(`FAILED ${title}`, error)
  }
}

async function reportColdStarts(): Promise<void> {
  await using platform = openPlatform()
  const starts = await measureColdStarts(namespace, platform, COLD_STARTS)
  const print = (title: string, read: (start: ColdStart) => number): void => {
    const times = starts.map(read).sort((a, b) => a - b)
    console.log(`  ${title}: median ${times[times.length >> 1]?.toFixed(1)} ms, max ${times.at(-1)?.toFixed(1)} ms`)
  }
  print(`total of a cold start (${starts.length} starts)`, ({ totalMs }) => totalMs)
  print("Waiter's share", ({ createMs, routeMs }) => createMs + routeMs)
  print('  request to ReplicaSet, with the API write', ({ createMs }) => createMs)
  print('  running pod to response', ({ routeMs }) => routeMs)
}

async function reportScenario(): Promise<void> {
  await using platform = openPlatform()
  const titles: Readonly<Record<string, string>> = {
    'scale-up': `1 to ${INSTANCES} pods`,
    kill: `${KILLS} of ${KILLS} chosen instances removed and replaced, no other lost`,
  }
  await runPlatformScenario(platform, {
    instances: INSTANCES,
    kills: KILLS,
    waitsForIdleTimeout: true,
    onStep: ({ step, durationMs }) => console.log(`  ${titles[step] ?? step}: ${(durationMs / 1000).toFixed(1)} s`),
  })
}

function openPlatform(): Platform {
  return {
    config: { 'scheduler-config': { kind: 'kubernetes', kubernetes: { kubeconfig: namespace.kubeconfig } } },
    parameters: { image: values.image },
    // Names under .invalid never exist, so no registry is asked.
    broken: { parameters: { image: 'waiter.invalid/missing:1' }, reason: /ErrImagePull|ImagePullBackOff/ },
    inventory: () => namespace.inventory(),
    [Symbol.asyncDispose]: () => namespace.empty(),
  }
}

function refuse(message: string): never {
  console.error(message)
  process.exit(2)
}
