/** `npm run bench -- deploy`: how long `waiter deploy` takes, and how much memory a large upload costs a router. */
import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { startWaiter } from '@waiter/testkit'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'

const MIB = 1024 * 1024
const SMALL_FILES = 128
const TARGETS = { overheadMs: 2_000, routerMib: 64 }
/** Records when its process began and when it listened. Like most applications, it has no `/status`. */
const SERVER = `let startMs
require('http').createServer((q, s) => s.writeHead(q.url === '/' ? 200 : 404).end(String(startMs)))
  .listen(process.env.PORT, () => { startMs = Math.round(performance.now()) })`

const { values } = parseArgs({
  options: {
    runs: { type: 'string', default: '5' },
    nodes: { type: 'string', default: '3' },
    'upload-mib': { type: 'string', default: '250' },
  },
})
await using waiter = await startWaiter({ args: ['--nodes', values.nodes, '--workers', '1'] })
const command = createCommandLine(waiter.url)
try {
  // The first command builds Waiter if needed, and fills Node's compile cache.
  await command.run(['--version'])
  const samples = { first: [] as number[], changed: [] as number[], unchanged: [] as number[] }
  for (let run = 0; run < Number(values.runs); run++) {
    const token = `small-${run}`
    for (const kind of ['first', 'changed'] as const) {
      writeApplication(token, SMALL_FILES, MIB / SMALL_FILES)
      const { ms } = await deploy(token)
      samples[kind].push(ms - Number((await waiter.request({ headers: { 'x-waiter-token': token } })).text))
    }
    const before = await listInstances(token)
    const { ms, report } = await deploy(token)
    const hasRestarted = (await listInstances(token)).some(id => !before.includes(id))
    if (report.uploaded || report.result !== 'unchanged' || hasRestarted)
      throw new Error('an unchanged folder had an effect')
    samples.unchanged.push(ms)
  }
  const small = Object.entries(samples).map(([kind, all]) => {
    const sorted = all.toSorted((a, b) => a - b)
    return { kind, medianMs: sorted[Math.floor(sorted.length / 2)] ?? 0, maxMs: sorted.at(-1) ?? 0 }
  })
  console.table(small)
  const large = await measureLargeUpload(Number(values['upload-mib']))
  console.table([large])
  const isMet = small.every(({ medianMs }) => medianMs <= TARGETS.overheadMs) && large.routerMib <= TARGETS.routerMib
  console.log(JSON.stringify({ small, large, targets: TARGETS, isMet }))
} finally {
  command.remove()
}

/** The files are random, so compression does not make the upload smaller. */
function writeApplication(token: string, files: number, bytes: number): void {
  const folder = join(command.directory, token)
  writeFiles(folder, { 'package.json': { scripts: { start: 'node server.js' } }, 'server.js': SERVER })
  for (let index = 0; index < files; index++) writeFileSync(join(folder, `${index}.bin`), randomBytes(bytes))
}

/** Runs the command as a process, and measures it from its start to its end. */
async function deploy(token: string) {
  const startedMs = performance.now()
  const { code, stdout, stderr } = await command.run(['deploy', token, '--json'])
  if (code !== 0) throw new Error(stderr)
  return { ms: Math.round(performance.now() - startedMs), report: JSON.parse(stdout) }
}

async function listInstances(token: string): Promise<readonly string[]> {
  const { instances } = await waiter.api(`/explain?name=${token}`)
  return instances.map((instance: { 'instance-id': string }) => instance['instance-id'])
}

async function measureLargeUpload(mib: number) {
  writeApplication('large', mib, MIB)
  const watch = (role: 'router' | 'control'): (() => number) => {
    const processes = waiter.processes(role).map(({ pid }) => {
      // Resets the kernel's record of the highest resident size, so that no peak falls between two samples.
      writeFileSync(`/proc/${pid}/clear_refs`, '5')
      return { pid, before: readMib(pid, 'VmRSS') }
    })
    return () => Math.round(Math.max(...processes.map(({ pid, before }) => readMib(pid, 'VmHWM') - before)))
  }
  const [router, control] = [watch('router'), watch('control')]
  const { ms } = await deploy('large')
  return { mib, ms, routerMib: router(), controlMib: control() }
}

function readMib(pid: number, field: string): number {
  return (
    Number(new RegExp(`^${field}:\\s+(\\d+) kB`, 'm').exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1]) / 1024
  )
}
