import { execFile } from 'node:child_process'
import { chmodSync, existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { BIN, createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { missing } from '../support/programs.ts'

/** Tests variables, `show`, `export`, `rollback`, `open` and completion against one Waiter. */
const waiter = await startWaiter()
t.teardown(() => waiter.stop())
const cli = createCommandLine(waiter.url)
t.teardown(() => cli.remove())
const { runHere: run, directory } = cli

const SHELL_MS_MAX = 60_000
const SERVER = "require('http').createServer((_, s) => s.end(JSON.stringify(process.env))).listen(process.env.PORT)"
const VARIABLES = { 'log.level': 'a=b', _EMPTY: '', PEM: 'line of a key…\n'.repeat(1_927), KEY: 'leaked' }
const nodeFlags = (code: string) => ['--cmd', `'${process.execPath}' -e "${code}"`, '--cpus', '0.1', '--version', '1']

t.test('variables reach the process as they were given', async t => {
  const flags = Object.entries(VARIABLES).flatMap(pair => ['--env', pair.join('=')])
  t.equal(
    (await run(['create', 'shop', ...nodeFlags(SERVER), '--mem', '0.25Gi', '--concurrency-level', '8', ...flags])).code,
    0,
  )
  const seen = JSON.parse((await waiter.request({ headers: { host: 'shop' } })).text)
  const wanted = { ...VARIABLES, WAITER_MEM_MB: '256', WAITER_CONCURRENCY_LEVEL: '8' }
  t.strictSame(Object.fromEntries(Object.keys(wanted).map(name => [name, seen[name]])), wanted)
})

t.test('a rollback names the keys that it changes, without the values of env', async t => {
  await run(['update', 'shop', '--version', '2', '--env', 'KEY=rotated', '--remove-env', '_EMPTY'])
  t.strictSame(await run(['rollback', 'shop', '--to', '1']), {
    code: 0,
    stdout: 'Successfully rolled shop back to version 1.\n',
    stderr: '  ~ env.KEY: (another value)\n  + env._EMPTY\n  ~ version: "2" → "1"\n',
  })
  t.strictSame(JSON.parse((await run(['rollback', 'shop', '--to', '2', '--json'])).stdout).changes, [
    { op: 'change', path: ['env', 'KEY'] },
    { op: 'remove', path: ['env', '_EMPTY'] },
    { op: 'change', path: ['version'], from: '1', to: '2' },
  ])
})

t.test('show hides the values of env on a terminal only', async t => {
  for (const format of [[], ['--json'], ['--yaml']]) {
    const { stdout, stderr } = await run(['show', 'shop', ...format], { columns: 120 })
    t.match(stdout, /KEY\W+<hidden>/)
    t.notMatch(stdout, /leaked|rotated/)
    t.match(stderr, 'waiter show shop --reveal')
    t.match((await run(['show', 'shop', '--reveal', ...format], { columns: 120 })).stdout, /rotated/)
    t.match((await run(['show', 'shop', ...format])).stdout, /rotated/)
  }
})

t.test('update removes the keys of --unset, and refuses a misspelt one', async t => {
  const preview = (...flags: string[]) => run(['update', 'shop', ...flags, '--output', '-'])
  const { 'concurrency-level': level, ...others } = JSON.parse((await preview()).stdout)
  t.equal(level, 8)
  t.strictSame(JSON.parse((await preview('--unset', 'concurrency-level', '--unset', 'affinity')).stdout), others)
  t.match(await preview('--unset', 'afinity'), { code: 2, stderr: 'did you mean affinity?' })
})

t.test('apply accepts an export, and finds nothing to change', async t => {
  await run(['create', 'blog', '--version', '1.0', '--env', 'ON=yes', '--metadata.team', 'web'])
  await run(['stop', 'blog', 'closed'])
  for (const format of [[], ['--json']]) {
    const exported = await run(['export', 'shop', 'blog', ...format])
    const applied = await run(['apply', '-f', '-'], { stdin: exported.stdout })
    t.match(applied, { code: 0, stdout: /^shop: unchanged in \S+\nblog: unchanged in \S+\n$/ })
  }
  const copy = (await run(['export', 'shop'])).stdout.replace('token: shop', 'token: copy')
  await run(['apply', '-f', '-'], { stdin: copy })
  t.strictSame(await waiter.api('/token?token=copy'), await waiter.api('/token?token=shop'))
  t.match(await run(['export', 'shop', 'unknown']), { code: 1, stdout: /^$/, stderr: /no token "unknown"/ })
})

t.test('open prints the URL, and gives it to the browser', async t => {
  const url = `http://shop.localhost:${waiter.port}/`
  t.strictSame(await run(['open', 'shop', '--print']), { code: 0, stdout: `${url}\n`, stderr: '' })
  const opened = join(directory, 'opened')
  await run(['open', 'shop', '/a?b=$c&d'], { env: { BROWSER: `echo >'${opened}'` } })
  t.equal(
    await eventually(() => (existsSync(opened) && readFileSync(opened, 'utf8')) || undefined, 'the browser'),
    `${url}a?b=$c&d\n`,
  )
  t.match(
    await run(['open', '--print']),
    { code: 1, stdout: /^$/, stderr: /no token "waiter-cli-/ },
    "the folder's name",
  )
  cli.file('waiter-app.yaml', 'token: shop')
  t.equal((await run(['open', '/admin', '--print'])).stdout, `${url}admin\n`)
})

t.test('a failed start shows the error above a long stack trace', async t => {
  const code = "Error.stackTraceLimit = 99; const f = n => (n ? f(n - 1) : require('left-pad')); f(80)"
  const failed = await run(['create', 'broken', ...nodeFlags(code), '--mem', '256', '--wait'])
  t.match(failed, { code: 1, stderr: /\| Error: Cannot find module 'left-pad'\n[\s\S]*waiter logs broken/ })
  t.match((await run(['explain', 'broken'])).stdout, /Cannot find module 'left-pad'/)
})

/** Pairs of what the user types before Tab, and the arguments that the command then gets. */
const TYPED = [
  ['rollb', 'rollback'],
  [`--url ${waiter.url} logs sho`, `--url ${waiter.url} logs shop`],
  ['cluster logs --level=wa', 'cluster logs --level=warn'],
  ['apply -f only-', 'apply -f only-file.yaml'],
] as const

/** Runs a shell in which `waiter` completes as usual, but only records any other call. Returns these calls. */
async function runShell(program: string, args: readonly string[], input = ''): Promise<readonly string[]> {
  const calls = join(directory, 'calls')
  rmSync(calls, { force: true })
  mkdirSync(join(directory, 'bin'), { recursive: true })
  const script = `[ "$1" = completion ] && exec '${process.execPath}' '${BIN}' "$@"\necho "$*" >>'${calls}'`
  chmodSync(join(directory, cli.file('bin/waiter', `#!/bin/sh\n${script}\n`)), 0o755)
  cli.file('only-file.yaml', '')
  const env = { HOME: directory, PATH: `${directory}/bin:${cli.environment['PATH']}`, TERM: 'xterm' }
  const running = promisify(execFile)(program, args, { cwd: directory, env, timeout: SHELL_MS_MAX })
  running.child.stdin?.write(input)
  await running
  return readFileSync(calls, 'utf8').trimEnd().split('\n')
}

for (const [title, shell, file, setup] of [
  ['bash', 'bash', '.bashrc', 'eval "$(waiter completion bash)"'],
  ['zsh', 'zsh', '.zshrc', 'autoload compinit; compinit -Du; eval "$(waiter completion zsh)"'],
  [
    'zsh, from $fpath',
    'zsh',
    '.zshrc',
    'waiter completion zsh >~/bin/_waiter; fpath+=~/bin; autoload compinit; compinit -Du',
  ],
] as const)
  t.test(`Tab completes in ${title}`, { skip: missing(shell, 'script') }, async t => {
    cli.file(file, setup)
    const keys = `${TYPED.map(([typed]) => `waiter ${typed}\t\n`).join('')}exit\n`
    // `script` gives the shell a terminal.
    t.strictSame(
      await runShell('script', ['-qec', `${shell} -i`, '/dev/null'], keys),
      TYPED.map(([, wanted]) => wanted),
    )
  })

t.test('fish offers the same completions', { skip: missing('fish') }, async t => {
  const lines = TYPED.map(([typed]) => `waiter (complete -C 'waiter ${typed}' | string split -f1 \\t)`)
  t.strictSame(
    await runShell('fish', ['--no-config', '-c', ['waiter completion fish | source', ...lines].join('\n')]),
    TYPED.map(([, wanted]) => wanted.split(' ').at(-1)),
  )
})
