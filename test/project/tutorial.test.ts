/** Runs the README, the tutorial and the openings of the guides in one shell, and compares the output with the pages. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { startWaiter } from '@waiter/testkit'
import t from 'tap'
import { readExamples } from '../support/console-examples.ts'
import { maskIds, openPageShell } from '../support/follow-page.ts'
import { long } from '../support/long-tests.ts'
import { TEST_MS_MAX } from '../support/time-limit.ts'

/** The guides whose first console block runs here, in this order. The first one deploys the token `shop` for the others. */
const GUIDES = [
  'deploy',
  'versions',
  'tags',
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
/** These guides need a container engine, Kubernetes or gRPC, so `containers/`, `cluster/` and `hosts/` run their openings. */
const GUIDES_FOR_PLATFORMS = ['images', 'knative', 'kubernetes-objects', 'links']

t.setTimeout(TEST_MS_MAX)
const home = t.testdir()
const waiter = await startWaiter({ viaNpm: true, hasDefaultNodes: true })
// The only differences from a user's terminal are the home directory and Waiter's port.
writeFileSync(join(home, '.waiter.json'), JSON.stringify({ clusters: [{ name: 'local', url: waiter.url }] }))
const shell = openPageShell(home, waiter.port, mask)
const { run } = shell
t.teardown(() => Promise.all([shell.close(), waiter.stop()]))

t.test('the README deploys the example, and traffic scales it', async t => {
  const [first, ...examples] = readExamples(readFileSync('README.md', 'utf8'))
  t.equal(first?.command, 'npm start')
  await follow(t, examples)
})

t.test('the tutorial works as it is written', long(), async t => {
  await follow(t, readExamples(readFileSync('docs/guides/tutorial.md', 'utf8')))
})

t.test('each guide opens with commands that work', long(), async t => {
  const all = [...GUIDES, ...GUIDES_FOR_PLATFORMS, 'tutorial'].map(name => `${name}.md`)
  t.strictSame(readdirSync('docs/guides').sort(), all.sort(), 'this test knows every guide')
  await run(`export PATH="${resolve('node_modules/.bin')}:$PATH"`)
  await run(`cp -r '${resolve('examples/hello')}' ~/shop && cd ~/shop`)
  for (const name of GUIDES) {
    const opening = /```console\n.*?```/s.exec(readFileSync(`docs/guides/${name}.md`, 'utf8'))?.[0] ?? ''
    await follow(t, readExamples(opening))
    // The guides share one token here, and a tag would rightly stop the migration of a later guide.
    if (name === 'tags') await run('waiter tag remove shop v1')
  }
})

async function follow(test: typeof t, examples: ReturnType<typeof readExamples>): Promise<void> {
  test.setTimeout(TEST_MS_MAX)
  await shell.follow(test, examples)
}

/** Masks only what differs between runs: hashes, process ids, the shares of the instances, and the measurements of a status. */
function mask(line: string): string {
  return (
    maskIds(line)
      .replace(/^ *\d+ (?=.* process N$)/, 'N ')
      // On a slow machine, the service may have stopped, but not within ten seconds of its last request.
      .replace(/^(\S+) idle (?=HASH .* (?!\ds$)\S+$)/, '$1 running ')
      .replace(/^(\S+ running HASH) \d+\/\d+ \d+ \d+ \S+ (\d+) \S+$/, '$1 with $2 errors')
  )
}
