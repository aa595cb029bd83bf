import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { startWaiter } from '@waiter/testkit'
import t from 'tap'
import { BIN, createCommandLine, HELLO } from '../../packages/cli/test/support/command-line.ts'

/** The command line as people run it, against a Waiter as people run it. */
const waiter = await startWaiter()
t.teardown(() => waiter.stop())
const commandLine = createCommandLine(waiter.url)
const { run: runApart, runHere: run, file } = commandLine
t.teardown(() => commandLine.remove())

t.test('token lifecycle: apply, tokens, ping, show, logs, delete', async t => {
  const hello = file('hello.json', { token: 'hello', ...HELLO, 'min-instances': 1 })
  const dry = await run(['apply', '-f', hello, '--dry-run'])
  t.match(dry, { code: 0, stdout: /^hello: would be created in http/, stderr: '' })
  t.match(await run(['show', 'hello']), { code: 1, stdout: /^No matching data found/ }, 'dry is dry')

  const created = await runApart(['apply', '-f', hello])
  t.match(created, { code: 0, stdout: /^hello: created in .*\n(.*\n)* {2}\+ cpus: 0.1\n {2}\+ env.A\n/, stderr: '' })
  t.notMatch(created.stdout, /s3cret|\u001b/, 'no values of env, no colours without a terminal')
  t.match(await run(['apply', '-f', hello]), { code: 0, stdout: /^hello: unchanged in \S+\n$/ })

  file('hello.json', { token: 'hello', ...HELLO, 'min-instances': 1, version: '2', env: { B: 'x' } })
  const updated = await run(['apply', '-f', hello, '--json'])
  t.strictSame(JSON.parse(updated.stdout).results, [
    {
      token: 'hello',
      cluster: waiter.url,
      result: 'updated',
      'dry-run': false,
      etag: (await waiter.request({ path: '/token?token=hello' })).headers['etag'],
      changes: [
        { op: 'remove', path: ['env', 'A'] },
        { op: 'add', path: ['env', 'B'] },
        { op: 'change', path: ['version'], from: '1', to: '2' },
      ],
    },
  ])

  t.match(await run(['tokens']), {
    code: 0,
    stdout: /^Cluster +Owner +Token +Maintenance +Updated\n\S+ +\S+ +hello +False /,
  })
  t.match(JSON.parse((await run(['tokens', '--all', '--json'])).stdout), {
    clusters: { [waiter.url]: { count: 1, tokens: [{ token: 'hello', maintenance: false }] } },
    count: 1,
  })
  t.match(await run(['tokens', '--user', 'nobody-here']), { code: 1, stdout: /nobody-here owns none/ })

  const ping = await run(['ping', 'hello'])
  t.match(ping, {
    code: 0,
    stdout:
      /Ping successful\.\nSuccessfully pinged token hello .*\nService waiter-service-hello-\w+ is currently Running\.\n$/,
  })
  const serviceId = /Service (\S+) is/.exec(ping.stdout)?.[1] as string
  t.match(JSON.parse((await run(['ping', serviceId, '--json'])).stdout), {
    success: true,
    status: 'Running',
    'ping-response': { result: 'received-response', status: 200 },
  })

  const shown = await run(['show', 'hello'])
  t.match(shown.stdout, /^hello in http.*\n\n(.*\n)*version +2\n(.*\n)*Command\n(.*\n)*Environment\nB {2}x\n/)
  t.match(shown.stdout, new RegExp(`${serviceId} .* 1 +0\\.1 +128 MiB +2 +Running .* Current `))
  t.match(JSON.parse((await run(['show', 'hello', '--json'])).stdout), {
    clusters: {
      [waiter.url]: { count: 1, etag: /^E-/, token: { version: '2' }, services: [{ 'service-id': serviceId }] },
    },
    count: 1,
  })
  t.match((await run(['show', 'hello', '--yaml', '--no-services'])).stdout, /\n {6}version: "2"\n/)

  const logs = await runApart(['logs', 'hello', '--file', 'stdout', '--file', 'stderr'])
  t.match(logs.stdout, /^==> stdout <==\nto stdout\n(.*\n)*asked \/\n(.*\n)*\n==> stderr <==\nto stderr\n$/)
  t.match(logs.stderr, new RegExp(`^waiter: instance ${serviceId}\\.\\S+\\n$`))
  t.match(await run(['logs', serviceId, '--file', 'stderr', '-n', '1']), { code: 0, stdout: 'to stderr\n' })

  const refused = await run(['delete', 'hello'])
  t.match(refused, {
    code: 1,
    stdout: '',
    stderr: /There is one service using token hello:\n.*Running.*\nNothing was deleted/,
  })
  t.match(await run(['kill', 'hello']), { code: 0, stdout: `Successfully killed ${serviceId} in ` })
  t.match(await run(['kill', 'hello']), { code: 1, stdout: /nothing runs for token hello/ })
  t.match(await run(['kill', 'no-such']), { code: 1, stdout: /neither a token nor a service/ })
  t.match(await run(['delete', 'hello', '--force']), { code: 0, stdout: /^Successfully deleted hello in http/ })
  t.match(await run(['delete', 'hello', '--force']), { code: 1, stdout: /there is no token "hello"/ })
  t.match(await run(['apply', '-f', hello]), { code: 0, stdout: /hello: created/ }, 'a deleted one can come back')
  t.match(await run(['delete', 'hello', '--force', '--json']), { code: 0, stdout: /"result": "deleted"/ })
})

t.test('validates all tokens before it writes the first', async t => {
  const many = 'token: first\ncpus: 0.1\n---\ntoken: second\ncpus: -1\nversion: 2\n'
  const refused = await runApart(['apply', '-f', '-'], { stdin: many })
  t.match(refused, { code: 1, stdout: '' })
  t.equal(
    refused.stderr,
    'waiter: standard input:5: cpus must be a positive number.\n' +
      'standard input:6: version must be a non-empty string. Put it in quotes: "2"\nNothing was changed.\n',
  )
  t.match(await run(['tokens']), { code: 1 })
  const twice = await run(['apply', '-f', '-', '-f', file('a.yaml', 'token: first\ncpus: 1\n')], {
    stdin: 'token: first\ncpus: 2\n',
  })
  t.match(twice.stderr, /a.yaml:1: first is described twice, first in standard input:1/)

  const good =
    'token: first\ncmd: ls\ncpus: 0.1\nmem: 64\nversion: a\n---\ntoken: second\nmin-instances: 9\nmax-instances: 3\n'
  const half = await run(['apply', '-f', '-'], { stdin: good })
  t.match(half, { code: 1, stdout: /^first: created/ }, 'what Waiter refuses does not keep the others')
  t.match(
    half.stderr,
    /^waiter: standard input:7: second: .*\(400\): Validation failed for token:\nmin-instances \(9\)/,
  )
  t.match(await run(['apply', 'third', '-f', '-'], { stdin: '{"cpus": 0.5}' }), { code: 0, stdout: /^third: created/ })
  await waiter.request({
    method: 'POST',
    path: '/token?token=third',
    body: '{"cpus": 0.5, "maintenance": {"message": "later"}}',
  })
  const kept = await run(['apply', 'third', '-f', '-'], { stdin: '{"cpus": 0.6}' })
  t.match(kept.stdout, /^third: updated in \S+\n {2}~ cpus: 0.5 → 0.6\n$/, 'maintenance is not the file’s business')
  t.match((await waiter.api('/token?token=third')).maintenance, { message: 'later' })
  for (const token of ['first', 'third']) t.equal((await run(['delete', token])).code, 0)
})

t.test('apply accepts the output of import', async t => {
  const service = `
apiVersion: serving.knative.dev/v1
kind: Service
metadata: {name: imported}
spec: {template: {spec: {containers: [{image: example.com/a:1, command: [ls], env: [{name: A, value: b}]}]}}}`
  const foreign = await run(['import', '-', '--run-as-user', 'somebody'], { stdin: service })
  t.match(await run(['apply', '-f', '-'], { stdin: foreign.stdout }), { code: 0, stdout: /^imported: created/ })
  const { stdout } = await run(['import', '-'], { stdin: service })
  t.match(await run(['apply', '-f', '-'], { stdin: stdout }), { code: 0, stdout: /^imported: updated/ })
  t.match(await waiter.api('/token?token=imported'), {
    image: 'example.com/a:1',
    'pod-template': { spec: { containers: [{ command: ['ls'] }] } },
    env: { A: 'b' },
  })
  t.equal((await run(['delete', 'imported'])).code, 0)
})

t.test('WAITER_URL selects the cluster if no flag does', async t => {
  const env = { WAITER_URL: waiter.url }
  t.match(await run(['cluster', 'members'], { url: '', env }), { code: 0, stdout: waiter.url })
  t.match(await run(['tokens'], { url: 'http://127.0.0.1:1', env }), { code: 1, stderr: /ECONNREFUSED/ })
  t.match(await run(['tokens'], { url: '', env: { WAITER_URL: 'ftp://x' } }), {
    code: 2,
    stderr: /^waiter: WAITER_URL must begin with http/,
  })
  const config = file('named.json', { clusters: [{ name: 'named', url: 'http://127.0.0.1:1' }] })
  const byName = ['--config', config, '--cluster', 'named', 'tokens']
  t.match(await run(byName, { url: '', env }), { code: 1, stderr: /named .*ECONNREFUSED/ })
  t.match(await run(['--config', config, 'tokens'], { url: '', env }), { code: 1, stderr: /named .*ECONNREFUSED/ })
  const onlyHttp = ['--config', file('only-http.json', { http: { retries: 0 } }), 'tokens']
  t.match(await run(onlyHttp, { url: '', env: { WAITER_URL: 'ftp://x' } }), { code: 2, stderr: /WAITER_URL must/ })
})

t.test("cluster logs prints Waiter's own logs as text", async t => {
  const logs = join(commandLine.directory, 'data', 'logs')
  mkdirSync(logs, { recursive: true })
  const line = (level: number, time: number, msg: string): string =>
    `${JSON.stringify({ level, time, name: 'node-1-router', msg })}\n`
  writeFileSync(join(logs, 'waiter.log'), line(30, 1_000, 'first') + line(40, 3_000, 'third'))
  writeFileSync(join(logs, 'node-1-router.log'), `torn\n${line(20, 2_000, 'fine')}${line(50, 2_500, 'second')}`)
  writeFileSync(join(logs, 'node-1-router-requests.log'), '{"cid":"1"}\n')
  const messages = async (...args: string[]): Promise<readonly string[]> => {
    const { stdout } = await run(['cluster', 'logs', '--data-dir', 'data', ...args], { url: '' })
    return [...stdout.matchAll(/node-1-router {2}(\w+)$/gm)].map(([, message]) => message as string)
  }
  t.strictSame(await messages(), ['first', 'second', 'third'])
  t.strictSame(await messages('--level', 'debug', '-n', '3'), ['fine', 'second', 'third'])
  t.strictSame(await messages('--level', 'warn', 'data/logs/waiter.log'), ['third'])
  t.match(await run(['cluster', 'logs', '--data-dir', 'none'], { url: '' }), {
    code: 1,
    stderr: /no logs in .*none/,
  })
  const piped = await run(['cluster', 'logs', '-'], { url: '', stdin: `not Waiter’s\n${line(30, 0, 'x')}` })
  t.match(piped, { code: 0, stdout: /^not Waiter’s\n\d{4}-.* info {3}node-1-router {2}x\n$/ })
})

t.test('exits with 2 for invalid usage, and 1 for a failure', async t => {
  const rows: [string, string[], number, RegExp][] = [
    ['an unknown command', ['aply'], 2, /unknown command 'aply'\n\(Did you mean apply\?\)/],
    ['an unknown flag', ['tokens', '--jsn'], 2, /unknown option '--jsn'/],
    ['a flag without value', ['apply', '-f'], 2, /argument missing/],
    ['no file', ['apply'], 2, /required option '-f, --filename <file>'/],
    ['two formats', ['tokens', '--json', '--yaml'], 2, /cannot be used with/],
    ['a time that is none', ['ping', 'x', '-t', '1e3'], 2, /whole number of seconds/],
    ['a file that is not there', ['apply', '-f', 'missing.yaml'], 1, /cannot read missing.yaml/],
    ['a cluster that is not there', ['-c', 'east', 'tokens'], 2, /either --cluster or --url/],
    ['an option of up', ['up', '--prot', '1'], 2, /Unknown option '--prot'\nUsage: waiter up /],
  ]
  for (const [story, args, code, pattern] of rows) {
    const result = await (args[0] === 'up' || code === 1 ? runApart : run)(args)
    t.match(result, { code, stdout: '', stderr: pattern }, story)
    t.notMatch(result.stderr, /\n {4}at /, 'no stack')
  }
  t.notMatch((await runApart(['show', 'a\u009b2Jb'])).stdout, /\u009b/, 'errors do not steer a terminal')
  t.match(await run(['--version']), { code: 0, stdout: /^\d+\.\d+\.\d+\n$/ })
  t.match(await run(['help', 'logs']), { code: 0, stdout: /Usage: waiter logs .*--follow/s })
  t.match(await run(['--verbose', 'tokens', '--all']), { stderr: /waiter: GET .*\/tokens\?include=metadata → 200/ })
})

t.test('the command works in a directory that has been deleted', async t => {
  const script = 'mkdir gone && cd gone && rmdir ../gone && exec "$@"'
  const args = ['-c', script, 'sh', process.execPath, BIN, '--url', waiter.url, 'cluster', 'members']
  t.doesNotThrow(() => execFileSync('sh', args, { cwd: commandLine.directory, env: commandLine.environment }))
})
