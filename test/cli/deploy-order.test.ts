import { execFileSync, spawn } from 'node:child_process'
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { chmodSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, startWaiter } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { BIN, createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { type Files, writeFiles } from '../../packages/cli/test/support/folders.ts'
import { long } from '../support/long-tests.ts'
import { missing } from '../support/programs.ts'
import { webAppSource } from '../support/web-app.ts'

const USERS = ['alice', 'bob', 'sam'] as const
type User = (typeof USERS)[number]
const keyOf = (user: User): string => `the-key-of-${user}-0123456789abcdef`

const waiter = await startWaiter({
  args: ['--nodes', '1', '--workers', '1'],
  config: {
    'authenticator-config': {
      kind: 'api-keys',
      'api-keys': { keys: USERS.map(user => ({ user, sha256: hash('sha256', keyOf(user)) })) },
    },
  },
})
t.teardown(() => waiter.stop())
const { runHere, directory, environment, remove } = createCommandLine('')
t.teardown(remove)
// Builds look for files in this directory, and may run under another account.
chmodSync(directory, 0o755)
for (const user of USERS) {
  const clusters = [{ name: 'test', url: waiter.url, auth: { type: 'bearer', bearer: { key: keyOf(user) } } }]
  writeFileSync(join(directory, `${user}.json`), JSON.stringify({ clusters }), { mode: 0o600 })
}

const wordsOf = (user: User, line: string): string[] => ['--config', `${user}.json`, ...line.split(' ')]
const run = (user: User, line: string, columns?: number) =>
  runHere(wordsOf(user, line), { ...(columns && { columns }) })
const get = async (token: string): Promise<string> =>
  (await waiter.request({ headers: { 'x-waiter-token': token, authorization: `Bearer ${keyOf('alice')}` } })).text

/** Writes the folder `text`, whose server answers with that text. Bob is the token's editor. */
function write(token: string, text: string, settings: object = {}, files: Files = {}): string {
  writeFiles(join(directory, text), {
    'server.js': `console.log('runs ${text}'); ${webAppSource('/')}((q, s) => s.end('${text}')).listen(process.env.PORT)`,
    'waiter-app.yaml': { token, cmd: 'exec "$WAITER_NODE" server.js', editor: 'bob', ...settings },
    ...files,
  })
  return text
}

/** Starts `waiter deploy` as a process of its own. */
function start(t: Test, user: User, folder: string) {
  const args = [BIN, ...wordsOf(user, `deploy ${folder} --watch-secs 0`)]
  const child = spawn(process.execPath, args, { cwd: directory, env: environment })
  t.teardown(() => void child.kill('SIGKILL'))
  let stderr = ''
  child.stderr.on('data', piece => {
    stderr += piece
  })
  return {
    child,
    said: (pattern: RegExp) => eventually(() => pattern.test(stderr) || undefined, `the output ${pattern}`),
    ended: once(child, 'close').then(([code]) => ({ code, stderr })),
  }
}

/** Starts a deployment, and returns when it builds. The build ends with `finishBuild`. */
async function startSlow(t: Test, token: string, text: string) {
  const gate = join(directory, `${text}.built`)
  const deployment = start(
    t,
    'alice',
    write(token, text, { build: `echo compiling; until [ -e ${gate} ]; do sleep 0.1; done` }),
  )
  await deployment.said(/\| compiling/)
  return { ...deployment, finishBuild: () => writeFileSync(gate, '') }
}

t.test('a deployment waits for an earlier one that builds longer, and both succeed', async t => {
  const first = await startSlow(t, 'race', 'race-1')
  const second = start(t, 'alice', write('race', 'race-2'))
  await second.said(/Waiting for the deployment that alice began at/)
  first.finishBuild()
  t.match(await Promise.all([first.ended, second.ended]), [{ code: 0 }, { code: 0 }])
  t.equal(await get('race'), 'race-2')
})

t.test(
  'an earlier deployment never replaces a later one, which does not wait for a silent command',
  long(),
  async t => {
    const first = await startSlow(t, 'race', 'race-3')
    first.child.kill('SIGSTOP')
    t.match(await start(t, 'bob', write('race', 'race-4')).ended, { code: 0 })
    first.child.kill('SIGCONT')
    first.finishBuild()
    t.match(await first.ended, {
      code: 1,
      stderr: /out of date\. Meanwhile, bob has deployed version \w+, which began/,
    })
    t.equal(await get('race'), 'race-4')
  },
)

t.test('a deployment does not undo a rollback, and one that is interrupted keeps nobody waiting', long(), async t => {
  const first = await startSlow(t, 'race', 'race-5')
  t.match(await run('bob', 'rollback race --wait'), { code: 0, stdout: /serves/ })
  first.finishBuild()
  t.match(await first.ended, { code: 1, stderr: /bob has rolled the token back to version/ })
  t.equal(await get('race'), 'race-2')

  const second = await startSlow(t, 'race', 'race-6')
  second.child.kill('SIGINT')
  t.match(await second.ended, { code: 130 })
  const next = await run('alice', 'deploy race-2')
  t.match(next, { code: 0, stderr: /Nothing has changed/ })
  t.notMatch(next.stderr, /Waiting for the deployment/)
})

t.test('an editor deploys, restarts and reads the logs, and is refused before the upload', async t => {
  t.match(await run('alice', `deploy ${write('shop', 'shop-1')}`), { code: 0 })
  t.match(await run('bob', `deploy ${write('shop', 'shop-2')} --watch-secs 0`), { code: 0 })
  t.equal(await get('shop'), 'shop-2')
  for (const line of ['logs shop', 'logs shop --since 1h']) {
    await eventually(async () => /runs shop-2/.test((await run('bob', line)).stdout) || undefined, line)
    t.match(await run('sam', line), { code: 1, stdout: /^$/ })
  }
  t.match(await run('bob', 'restart shop --wait'), { code: 0, stdout: /runs on \d+ new instance/ })
  t.match(await run('sam', 'restart shop'), { code: 1 })
  const crashing = write('shop', 'shop-3', {}, { 'server.js': "throw new Error('no database')" })
  t.match(await run('bob', `deploy ${crashing}`), { code: 1, stderr: /\| Error: no database/ })
  const refused = await run('bob', `deploy ${write('shop', 'shop-4', { hosts: ['shop.example.com'] })}`)
  t.match(refused, { code: 1, stderr: /Not allowed to edit parameter hosts\nThe token shop is unchanged/ })
  t.notMatch(refused.stderr, /Uploading/)
})

t.test('the history says who deployed which commit', { skip: missing('git') }, async t => {
  const cwd = join(directory, write('blog', 'blog'))
  const git = (...args: string[]): string =>
    execFileSync('git', ['-c', 'user.name=A', '-c', 'user.email=a@example.com', ...args], {
      cwd,
      env: environment,
      stdio: 'pipe',
    }).toString()
  const versions = async () => JSON.parse((await run('sam', 'history blog --json')).stdout).versions
  git('init')
  git('add', '.')
  git('commit', '-m', 'Add a blog\n\nIt has no posts yet.')
  const id = git('rev-parse', 'HEAD').trim()
  const commit = { id, subject: 'Add a blog', modified: false }
  t.match(JSON.parse((await run('alice', 'deploy blog --json')).stdout), { commit, result: 'created' })
  git('commit', '--allow-empty', '-m', 'Change nothing')
  t.match(JSON.parse((await run('alice', 'deploy blog --json')).stdout), { result: 'unchanged' })
  writeFiles(cwd, { 'post.txt': '' })
  await run('bob', 'deploy blog --watch-secs 0')
  t.match(await versions(), [
    { user: 'bob', commit: { subject: 'Change nothing', modified: true }, changes: ['release', 'version'] },
    { user: 'alice', commit },
  ])
  t.match((await run('sam', 'history blog', 120)).stdout, `\n  commit ${id.slice(0, 7)} Add a blog\n`)
  t.notMatch((await run('sam', 'history blog')).stdout, 'commit', 'a pipe gets the table of earlier releases')
  await run('bob', 'rollback blog')
  t.match((await versions())[0], { user: 'bob', commit })
})
