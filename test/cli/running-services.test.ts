import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, startWaiter, waitForLine } from '@waiter/testkit'
import t from 'tap'
import { BIN, createCommandLine, HELLO } from '../../packages/cli/test/support/command-line.ts'
import { long } from '../support/long-tests.ts'

/** Commands about running services. Most run in this process; command-line.test.ts starts the program itself. */
const waiter = await startWaiter()
t.teardown(() => waiter.stop())
const commandLine = createCommandLine(waiter.url)
const { run: runApart, runHere: run, file, directory, environment } = commandLine
t.teardown(() => commandLine.remove())

t.test('logs --follow until the instance has ended', async t => {
  await run(['apply', 'ending', '-f', '-'], { stdin: JSON.stringify({ ...HELLO, name: 'ending' }) })
  t.equal((await run(['ping', 'ending'])).code, 0)
  const child = spawn(process.execPath, [BIN, '--url', waiter.url, 'logs', 'ending', '--follow', '--file', 'stdout'], {
    cwd: directory,
    env: environment,
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const ended = endOf(child)
  await waitForLine(child.stdout, /^to stdout$/)
  const asked = waitForLine(child.stdout, /^asked \/end$/)
  await waiter.request({ path: '/end', headers: { 'x-waiter-token': 'ending' } })
  await asked
  t.match(await ended, { code: 0, stderr: /has ended\n$/ })
  const last = await run(['logs', 'ending', '-i', /instance (\S+)/.exec((await ended).stderr)?.[1] ?? ''])
  t.match(last, { code: 0, stdout: /asked \/end/ }, 'of ended ones as well')
  const piped = await eventually(async () => {
    await run(['ping', 'ending'])
    const { stdout } = await run(['logs', 'ending'])
    return new Set(stdout.match(/\S+(?= stdout to stdout)/g)).size >= 2 ? stdout : undefined
  }, 'the lines of several instances in a pipe')
  t.match(piped, /asked \/end/)
  t.match(await run(['logs', 'ending', '-i', 'other']), {
    code: 1,
    stderr: /has no instance "other"; there are:\n {2}\S/,
  })
  t.match(await run(['logs', 'ending', '--file', 'none']), { code: 1, stderr: /"none" is not a file/ })
  await run(['delete', 'ending', '--force'])
})

t.test('kill and stop say when an always-on service starts again', async t => {
  await run(['apply', 'feed', '-f', '-'], { stdin: JSON.stringify({ ...HELLO, name: 'feed', 'idle-timeout-mins': 0 }) })
  await run(['ping', 'feed'])
  t.match(await run(['kill', 'feed']), { code: 0, stderr: /stays stopped until its next request/ })
  await run(['update', 'feed', '--always-on', 'true', '--wait'])
  t.match(await run(['kill', 'feed']), { code: 0, stderr: /its next request or write starts it again/ })
  t.match(await run(['stop', 'feed', 'Soon']), { code: 0, stderr: /until: waiter start feed/ })
  await run(['delete', 'feed', '--force'])
})

t.test('logs outlive the service, and -f follows the token to its next version', async t => {
  const deploy = async (version: string): Promise<void> => {
    const cmd = `echo version ${version}; ${HELLO.cmd}`
    await run(['apply', 'night', '-f', '-'], { stdin: JSON.stringify({ ...HELLO, name: 'night', cmd }) })
    t.equal((await run(['ping', 'night'])).code, 0)
  }
  await deploy('one')
  await run(['kill', 'night', '--force'])
  const { stdout } = await run(['logs', 'night', '--since', '12h'])
  t.match(stdout, /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d \w{6} stdout version one$/m)
  t.match(stdout, / stderr to stderr\n/)
  t.match(JSON.parse((await run(['logs', 'night', '-n', '1', '--json'])).stdout), {
    stream: 'waiter',
    text: 'Instance stopped: A user stopped the service.',
  })
  t.match(await run(['logs', 'night', '--until', '2020-01-01']), {
    code: 0,
    stdout: /^$/,
    stderr: /no logs of night from that time/,
  })
  t.match(await run(['logs', 'night', '--since', 'dusk']), { stderr: /--since takes a duration/ })

  const child = spawn(process.execPath, [BIN, '--url', waiter.url, 'logs', 'night', '--follow'], {
    cwd: directory,
    env: environment,
  })
  t.teardown(() => void child.kill())
  await waitForLine(child.stdout, /version one$/)
  await Promise.all([waitForLine(child.stdout, /version two$/), deploy('two')])
  t.match((await run(['logs', 'night', '--since', '1h'])).stdout, /version one\n.*version two\n/s)
  await run(['delete', 'night', '--force'])
})

function endOf(child: ChildProcess): Promise<{ code: number | null; stderr: string }> {
  let stderr = ''
  child.stderr?.on('data', (piece: Buffer) => {
    stderr += piece
  })
  return new Promise(resolve => child.once('close', code => resolve({ code, stderr })))
}

t.test('ping agrees with Waiter about an application without a status page', async t => {
  const cmd = `exec node -e "require('http').createServer((q, s) => s.writeHead(404).end()).listen(process.env.PORT)"`
  await run(['apply', 'pageless', '-f', '-'], { stdin: JSON.stringify({ cmd, cpus: 0.1, mem: 128, version: '1' }) })
  t.match(await run(['ping', 'pageless']), { code: 0, stdout: /Ping successful\.\n.*\n.*currently Running/ })
  await run(['delete', 'pageless', '--force'])
})

t.test('a service that only a deleted token referred to stops immediately', async t => {
  await run(['apply', 'going', '-f', '-'], { stdin: JSON.stringify({ ...HELLO, name: 'going' }) })
  t.equal((await run(['ping', 'going'])).code, 0)
  t.equal((await waiter.api('/apps?name=going')).length, 1)
  t.equal((await run(['delete', 'going', '--force'])).code, 0)
  await eventually(async () => {
    const services = await waiter.api('/apps?name=going')
    return services.length === 0 || undefined
  }, 'the service to be gone')
  t.strictSame(
    waiter.instanceProcesses().filter(({ serviceId }) => serviceId?.includes('going')),
    [],
  )
})

t.test('a service that cannot start: ping says why', async t => {
  const broken = { ...HELLO, name: 'broken', cmd: 'echo no such flag >&2; exit 3' }
  await run(['apply', 'broken', '-f', '-'], { stdin: JSON.stringify(broken) })
  const ping = await run(['ping', 'broken', '--timeout', '30'])
  t.match(ping, {
    code: 1,
    stdout:
      /Ping failed: the answer was 503\.\n.*Invalid startup command\nThe command exited with code 3\. .*\n {2}no such flag\n/,
  })
  t.match(await run(['logs', 'broken', '--file', 'stderr']), { code: 0, stdout: 'no such flag\n', stderr: /has ended/ })
  const [{ 'service-id': serviceId }] = await waiter.api('/apps?token=broken')
  const [{ id }] = (await waiter.api(`/apps/${serviceId}`)).instances['failed-instances']
  const visit = (...flags: string[]) => run(['ssh', ...flags, '-i', id], { env: { WAITER_SSH: 'true' } })
  t.match(await visit(), { code: 0 }, 'ssh finds a failed instance by its id')
  t.match(await visit('--no-failed'), { code: 1, stdout: /no instance/ })
  t.match(await run(['ping', 'nothing']), { code: 1, stdout: /neither a token nor a service "nothing"/ })
  t.match(await run(['ping', 'nothing', '-s']), { code: 1, stdout: /no service "nothing"/ })
  await run(['delete', 'broken', '--force'])
})

t.test('ping shows progress while it waits for a service to start', async t => {
  const slow = { ...HELLO, name: 'slow', cmd: 'exec sleep 300', 'grace-period-secs': 0 }
  await run(['apply', 'slow', '-f', '-'], { stdin: JSON.stringify(slow) })
  const ping = await run(['ping', 'slow', '--timeout', '6'])
  t.match(ping, { code: 1, stderr: /^Nothing listens on \$PORT0 \(\d+\) yet\.\n$/, stdout: /Ping failed: timed out\./ })
  const json = await run(['ping', 'slow', '--timeout', '3', '--json'])
  t.match(json, { code: 1, stderr: '' })
  t.match(JSON.parse(json.stdout), { success: false, 'ping-response': { result: 'timed-out' } })
  await run(['delete', 'slow', '--force'])
})

t.test('several clusters', long(), async t => {
  const second = await startWaiter()
  t.teardown(() => second.stop())
  const clusters = [
    { name: 'one', url: waiter.url },
    { name: 'two', url: second.url, 'default-for-create': true },
  ]
  const both = ['--config', file('both.json', { clusters })]
  const ran = (args: string[], stdin?: string) =>
    run([...both, ...args], { url: '', ...(stdin === undefined ? {} : { stdin }) })
  t.match(await ran(['apply', 'either', '-f', '-'], '{"cpus": 1}'), { code: 0, stdout: /either: created in two/ })
  t.match(await ran(['apply', 'either', '-f', '-'], '{"cpus": 2}'), { code: 0, stdout: /either: updated in two/ })
  t.match(await ran(['-c', 'one', 'apply', 'either', '-f', '-'], '{"cpus": 3}'), { code: 0, stdout: /created in one/ })
  const unclear = await ran(['delete', 'either'])
  t.match(unclear, { code: 1, stderr: /exists in one \(http.*two \(http.*--cluster NAME/ })
  t.match(JSON.parse((await ran(['tokens', '--json'])).stdout), {
    clusters: { one: { count: 1 }, two: { count: 1 } },
    count: 2,
  })
  t.match(await ran(['delete', 'either', '--cluster', 'two']), { code: 0, stdout: /deleted either in two/ })
  t.match(await ran(['delete', 'either']), { code: 0, stdout: /deleted either in one/ })
})

t.test("waiter up starts Waiter and Ctrl-C stops it, with the machine's own Node", long(), async t => {
  const own = machinesNode()
  const child = spawn(
    own ?? process.execPath,
    [BIN, 'up', '--nodes', '1', '--workers', '1', '--port', '0', '--data-dir', join(directory, 'data'), '--json'],
    {
      cwd: directory,
      env: environment,
      detached: true,
      stdio: ['ignore', 'pipe', 'ignore'],
    },
  )
  t.teardown(() => {
    if (child.exitCode === null && child.signalCode === null) process.kill(-(child.pid as number), 'SIGKILL')
  })
  const ended = endOf(child)
  const ready = JSON.parse((await waitForLine(child.stdout, /^\{.*/))[0])
  const tokens = await runApart(['tokens', '--all'], {
    url: ready.routers[0],
    ...(own === undefined ? {} : { node: own }),
  })
  t.match(tokens, { code: 1, stdout: /there are no tokens/ })
  process.kill(-(child.pid as number), 'SIGINT')
  t.equal((await ended).code, 0)
  await eventually(() => !existsSync(`/proc/${ready.pid}`) || undefined, 'the launcher to be gone')
})

/** A Node that is not the project's own, if the machine has one that is new enough. */
function machinesNode(): string | undefined {
  const majorOf = (path: string): number =>
    Number.parseInt(execFileSync(path, ['-v'], { encoding: 'utf8' }).slice(1), 10)
  return ['/usr/bin/node', '/usr/local/bin/node'].find(
    path => existsSync(path) && majorOf(path) >= majorOf(process.execPath),
  )
}
