import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { silentLogger } from '@waiter/base'
import { eventually, isRunning } from '@waiter/testkit'
import t from 'tap'
import { runDnsCommand } from '../src/dns/dns-command.ts'

const ARGS = ['present', '_acme-challenge.example.test.', `-${'a'.repeat(42)}`] as const
const NEVER = new AbortController().signal
const script = (text: string, file = '') => ({ words: ['/bin/sh', '-c', text, file], timeoutMs: 60_000 })

t.test('the command gets its words unchanged, and then the action, the name and the value', async t => {
  const file = join(t.testdir(), 'a b;$HOME')
  await runDnsCommand(script('echo "$@" > "$0"', file), ARGS, NEVER, silentLogger)
  t.equal(readFileSync(file, 'utf8'), `${ARGS.join(' ')}\n`)
})

t.test('an invalid name or value starts no command', async t => {
  const file = join(t.testdir(), 'ran')
  for (const args of [
    ['present', '_acme-challenge.a b.test.', ARGS[2]],
    ['present', '--help', ARGS[2]],
    ['cleanup', ARGS[1], 'a;b'],
  ] as const)
    await t.rejects(runDnsCommand(script(': > "$0"', file), args, NEVER, silentLogger), /not valid/)
  t.notOk(existsSync(file))
})

t.test('a failure names its cause, but not the output', async t => {
  await t.rejects(runDnsCommand(script('echo secret >&2; exit 3'), ARGS, NEVER, silentLogger), {
    message: /^acme.dns-command ended with 3\. The leader's log has its output\.$/,
  })
  const absent = { words: [join(t.testdir(), 'absent')], timeoutMs: 60_000 }
  await t.rejects(runDnsCommand(absent, ARGS, NEVER, silentLogger), /could not start \(ENOENT\)/)
  await t.rejects(runDnsCommand({ ...script('sleep 60'), timeoutMs: 1 }, ARGS, NEVER, silentLogger), /within 1 ms/)
})

t.test('no child of the command outlives it', async t => {
  const file = join(t.testdir(), 'pid')
  await runDnsCommand(script('sleep 60 & echo $! > "$0"', file), ARGS, NEVER, silentLogger)
  t.ok(await eventually(() => !isRunning(Number(readFileSync(file, 'utf8'))) || undefined, 'its end'))
})

t.test('the command does not outlive a leader that is killed', async t => {
  const file = join(t.testdir(), 'pid')
  const command = script('echo $$ > "$0"; exec sleep 300', file)
  const program = `import { runDnsCommand } from '${import.meta.resolve('../src/dns/dns-command.ts')}'
    void runDnsCommand(${JSON.stringify(command)}, ${JSON.stringify(ARGS)}, new AbortController().signal, console)
    console.log('started')`
  const leader = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  t.teardown(() => void leader.kill('SIGKILL'))
  await once(leader.stdout, 'data')
  const pid = await eventually(() => Number(readFileSync(file, 'utf8')) || undefined, 'its start')
  t.ok(isRunning(pid))
  leader.kill('SIGKILL')
  t.ok(await eventually(() => !isRunning(pid) || undefined, 'its end'))
})
