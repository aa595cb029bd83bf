/** Runs the README, the tutorial and the openings of the guides in one shell, and compares the output with the pages. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { startWaiter, within } from '@waiter/testkit'
import t from 'tap'
import { missingLines, readExamples } from './support/console-examples.ts'

const TEST_MS_MAX = 420_000
const COMMAND_MS_MAX = 90_000
/** The shell prints this and the exit code after each command. */
const END_MARK = '@@exit '
/** The guides whose first console block runs here, in this order. The first one deploys the token `shop` for the others. */
const GUIDES = [
  'deploy',
  'versions',
  'host-names',
  'run',
  'status',
  'troubleshooting',
  'scaling',
  'scale-to-zero',
  'sessions',
  'secrets',
  'release-steps',
  'data',
  'services',
  'simulator',
]
/** These guides need a container engine or Kubernetes. */
const GUIDES_FOR_PLATFORMS = ['images', 'knative', 'kubernetes-objects']

t.setTimeout(TEST_MS_MAX)
// The README allows Node 20, so the Node that applications find on the PATH lacks `node:sqlite`.
const home = t.testdir({ bin: { node: `#!/bin/sh\nexec "${process.execPath}" --no-experimental-sqlite "$@"\n` } })
chmodSync(join(home, 'bin/node'), 0o755)
const environment = { PATH: `${join(home, 'bin')}:${process.env.PATH}` }
const waiter = await startWaiter({ viaNpm: true, hasDefaultNodes: true, environment })
// The only differences from a user's terminal are the home directory and Waiter's port.
writeFileSync(join(home, '.waiter.json'), JSON.stringify({ clusters: [{ name: 'local', url: waiter.url }] }))
const shell = spawn('bash', {
  env: { ...process.env, HOME: home, WAITER_URL: undefined, npm_config_update_notifier: 'false' },
  stdio: ['pipe', 'pipe', 'inherit'],
})
const printedLines = createInterface({ input: shell.stdout })[Symbol.asyncIterator]()
t.teardown(async () => {
  const closed = once(shell, 'exit')
  shell.kill()
  await Promise.all([closed, waiter.stop()])
})

t.test('the README deploys the example, and traffic scales it', async t => {
  const [first, ...examples] = readExamples(readFileSync('README.md', 'utf8'))
  t.equal(first?.command, 'npm start')
  await follow(t, examples)
})

t.test('the tutorial works as it is written', async t => {
  await follow(t, readExamples(readFileSync('docs/guides/tutorial.md', 'utf8')))
})

t.test('each guide opens with commands that work', async t => {
  const all = [...GUIDES, ...GUIDES_FOR_PLATFORMS, 'tutorial'].map(name => `${name}.md`)
  t.strictSame(readdirSync('docs/guides').sort(), all.sort(), 'this test knows every guide')
  await run(`export PATH="${resolve('node_modules/.bin')}:$PATH"`)
  await run(`cp -r '${resolve('examples/hello')}' ~/shop && cd ~/shop`)
  for (const name of GUIDES) {
    const opening = /```console\n.*?```/s.exec(readFileSync(`docs/guides/${name}.md`, 'utf8'))?.[0] ?? ''
    await follow(t, readExamples(opening))
  }
})

async function follow(test: typeof t, examples: ReturnType<typeof readExamples>): Promise<void> {
  test.setTimeout(TEST_MS_MAX)
  test.ok(examples.length > 0, 'the page has commands')
  for (const [index, { command, output }] of examples.entries()) {
    const { code, printed } = await within(run(command), command, { timeoutMs: COMMAND_MS_MAX })
    const title = `${command.split('\n', 1)[0]} prints:\n${printed}`
    // A page shows an intended failure with `echo $?`.
    if (code !== 0 && examples[index + 1]?.command !== 'echo $?') throw new Error(`exit code ${code}: ${title}`)
    // A list with one line for each instance varies in length. Two lines show that the service has scaled.
    const required = output.filter((line, at) => at < 2 || mask(line) !== mask(output[at - 2] as string))
    test.strictSame(missingLines(required, printed, mask), [], title)
  }
}

/** Runs one command with stderr merged into stdout, and keeps its exit code in `$?` for the next one. */
async function run(command: string): Promise<{ code: number; printed: string }> {
  const local = command.replaceAll(':9091', `:${waiter.port}`)
  shell.stdin.write(`{ ${local}\n} </dev/null 2>&1; code=$?; printf '\\n${END_MARK}%s\\n' $code; (exit $code)\n`)
  let printed = ''
  for (let line = await printedLines.next(); line.done !== true; line = await printedLines.next()) {
    if (line.value.startsWith(END_MARK)) return { code: Number(line.value.slice(END_MARK.length)), printed }
    printed += `${line.value.replaceAll(`:${waiter.port}`, ':9091')}\n`
  }
  throw new Error(`the shell ended during ${command}:\n${printed}`)
}

/** Masks only what differs between runs: hashes, process ids, the shares of the instances, and the measurements of a status. */
function mask(line: string): string {
  return (
    line
      .replace(/\b[0-9a-f]{12}\b/g, 'HASH')
      .replace(/^ *\d+ (?=.* process \d+$)/, 'N ')
      .replace(/process \d+/, 'process N')
      // On a slow machine, the service may have stopped, but not within ten seconds of its last request.
      .replace(/^(\S+) idle (?=HASH .* (?!\ds$)\S+$)/, '$1 running ')
      .replace(/^(\S+ running HASH) \d+\/\d+ \d+ \d+ \S+ (\d+) \S+$/, '$1 with $2 errors')
  )
}
