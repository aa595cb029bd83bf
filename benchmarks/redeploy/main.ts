/** `npm run bench -- redeploy`: how long a change of one line to a Next.js project takes, beside its first deployment. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { parseArgs } from 'node:util'
import { startWaiter } from '@waiter/testkit'
import { BIN, createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'

const SHARE_MAX = 0.4
const TOKEN = 'small'
const PROJECT = {
  'package.json': {
    name: TOKEN,
    private: true,
    scripts: { build: 'next build', start: 'next start' },
    dependencies: { next: '16.5.3', react: '19.3.1', 'react-dom': '19.3.1' },
  },
  'app/layout.js': 'export default function Layout({ children }) { return <html><body>{children}</body></html> }',
  'waiter-app.yaml': 'env: { NEXT_TELEMETRY_DISABLED: "1" }',
}
/** Each phase ends with the last line of output that matches. The start of the instance is the rest. */
const PHASES = { install: /\| > next build/, build: /^ {2}\|/, store: /The build succeeded/ }

const { values } = parseArgs({
  options: {
    changes: { type: 'string', default: '3' },
    nodes: { type: 'string', default: '1' },
    verbose: { type: 'boolean', default: false },
  },
})
await using waiter = await startWaiter({ args: ['--nodes', values.nodes, '--workers', '1'] })
const command = createCommandLine(waiter.url)
const folder = join(command.directory, TOKEN)
try {
  writeFiles(folder, PROJECT)
  execFileSync('npm', ['install', '--package-lock-only', '--no-audit', '--no-fund'], { cwd: folder })
  // The first command builds Waiter if needed, and fills Node's compile cache.
  await command.run(['--version'])
  const first = await deploy('first')
  const changes = []
  for (let run = 1; run <= Number(values.changes); run++) changes.push(await deploy(`change ${run}`))
  console.table([first, ...changes])
  const sorted = changes.map(({ totalMs }) => totalMs).sort((a, b) => a - b)
  const share = Number((sorted[Math.floor(sorted.length / 2)]! / first.totalMs).toFixed(2))
  console.log(JSON.stringify({ first, changes, share, target: SHARE_MAX, isMet: share <= SHARE_MAX }))
} finally {
  command.remove()
}

/** Changes the page's text, measures the command from its start to its end, and checks that the new text is served. */
async function deploy(text: string) {
  writeFiles(folder, { 'app/page.js': `export default function Page() { return <h1>${text}</h1> }` })
  const startedMs = performance.now()
  const elapsedMs = (): number => Math.round(performance.now() - startedMs)
  const child = spawn(process.execPath, [BIN, '--url', waiter.url, 'deploy', folder], {
    env: command.environment,
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  const exit = once(child, 'exit')
  const lines: { readonly atMs: number; readonly line: string }[] = []
  for await (const line of createInterface(child.stderr)) lines.push({ atMs: elapsedMs(), line })
  const [code] = await exit
  const totalMs = elapsedMs()
  const output = lines.map(({ atMs, line }) => `${atMs} ${line}`).join('\n')
  if (code !== 0) throw new Error(output)
  if (values.verbose) console.error(output)
  const page = await waiter.request({ headers: { 'x-waiter-token': TOKEN } })
  if (!page.text.includes(`<h1>${text}</h1>`)) throw new Error(`the page lacks the text "${text}"`)
  const endOf = (phase: RegExp): number => lines.findLast(({ line }) => phase.test(line))?.atMs ?? Number.NaN
  const [installed, built, stored] = [endOf(PHASES.install), endOf(PHASES.build), endOf(PHASES.store)]
  const phases = {
    installMs: installed,
    buildMs: built - installed,
    storeMs: stored - built,
    startMs: totalMs - stored,
  }
  return { text, ...phases, totalMs }
}
