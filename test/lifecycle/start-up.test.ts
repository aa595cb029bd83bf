import { spawn, spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually, isRunning, makeZombie, runWaiter, startGuard, startWaiter } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { long } from '../support/long-tests.ts'
import { helloService, postToken } from '../support/services.ts'

const scratch = mkdtempSync(join(tmpdir(), 'waiter-start-up-'))
t.teardown(() => rmSync(scratch, { recursive: true, force: true }))

/** A start that fails: one line for people, nothing on stdout, exit code 1. */
async function expectRefusal(t: Test, args: readonly string[], line: RegExp): Promise<void> {
  const { code, stdout, stderr } = await runWaiter(args)
  t.equal(code, 1, 'exit code')
  t.equal(stdout, '', 'nothing on stdout')
  const forPeople = stderr.split('\n').filter(one => one !== '' && !one.startsWith('{"level"'))
  t.equal(forPeople.length, 1, `one line, not:\n${stderr}`)
  t.match(forPeople[0], line)
}

t.test('--json prints one machine-readable line on stdout', async t => {
  for (const viaNpm of [false, true]) {
    await t.test(viaNpm ? 'through npm start --' : 'through node scripts/start.mjs', async t => {
      const waiter = await startWaiter({ viaNpm })
      t.teardown(() => waiter.stop())
      t.match(waiter.ready, {
        ready: true,
        routers: [/^http:\/\/127\.0\.0\.1:\d+$/],
        pid: Number,
        nodes: [
          { id: 'node-1', pid: Number, roles: ['control', 'router'], http: waiter.url, grpc: /^127\.0\.0\.1:\d+$/ },
        ],
      })
      t.ok(isRunning(waiter.pid), 'pid is that of a process')
      t.equal((await waiter.request({ path: '/status' })).status, 200, 'ready means ready')
      await postToken(waiter, 'hello', helloService('hello'))
      t.equal((await waiter.request({ headers: { 'x-waiter-token': 'hello' } })).text, 'Hello World')
      const how = await waiter.interrupt()
      // npm has a code of its own for having been interrupted.
      if (!viaNpm) t.equal(how, 0, 'Ctrl-C ends it with exit code 0')
      t.strictSame(waiter.instanceProcesses(), [], 'and with everything that it started')
      t.equal(
        waiter.stdout().split('\n').length,
        2,
        `one line and its end, also after requests and the end: ${waiter.stdout()}`,
      )
      for (const line of waiter.log().trim().split('\n')) t.doesNotThrow(() => JSON.parse(line), 'stderr is the log')
    })
  }
})

t.test('a port in use is reported with a fix', async t => {
  const server = createServer()
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => server.close())
  const { port } = server.address() as AddressInfo
  const args = ['--json', '--port', String(port), '--data-dir', join(scratch, 'port-in-use')]
  await expectRefusal(t, args, new RegExp(`^waiter: port ${port} on 127\\.0\\.0\\.1 is in use: .*--port`))
})

t.test('a data directory that cannot be created is reported with a fix', async t => {
  const file = join(scratch, 'a-file')
  writeFileSync(file, '')
  const directory = join(file, 'data')
  await expectRefusal(
    t,
    ['--json', '--port', '0', '--data-dir', directory],
    new RegExp(`^waiter: cannot use the data directory ${directory}: ENOTDIR.*--data-dir`),
  )
})

t.test('a data directory in use is refused, and the Waiter that uses it keeps running', async t => {
  const waiter = await startWaiter()
  t.teardown(() => waiter.stop())
  await expectRefusal(
    t,
    ['--json', '--port', '0', '--data-dir', waiter.dataDirectory],
    new RegExp(`^waiter: the data directory ${waiter.dataDirectory} is in use by process ${waiter.pid}: `),
  )
  t.equal((await waiter.request({ path: '/status' })).status, 200)
})

t.test('the locks of an exited process do not block a start, even if it is a zombie', long(), async t => {
  const zombie = await makeZombie()
  t.teardown(() => zombie.bury())
  const dataDirectory = join(scratch, 'zombie')
  mkdirSync(join(dataDirectory, 'store'), { recursive: true })
  const { pid, startTime } = zombie
  const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
  writeFileSync(join(dataDirectory, 'lock'), JSON.stringify({ pid, startTime }))
  writeFileSync(join(dataDirectory, 'store', 'lock'), `${pid} ${startTime} ${bootId}`)
  const waiter = await startWaiter({ dataDirectory })
  t.teardown(() => waiter.stop())
  t.equal((await waiter.request({ path: '/status' })).status, 200)
})

t.test('an invalid configuration is refused with file, line and key', async t => {
  const rows: [story: string, yaml: string, line: number, text: RegExp][] = [
    ['an unknown key', 'port: 0\nprot: 1\n', 2, /prot: no such key/],
    [
      'an unknown key further inside',
      'scaling:\n  decision-floor-ms: 100\n  decision-flor-ms: 1\n',
      3,
      /scaling\.decision-flor-ms/,
    ],
    ['a wrong type', '# ports\n\nport: "many"\n', 3, /port: .*expected number/i],
    [
      'a value out of range',
      'scheduler-config:\n  process:\n    port-range: [2010, 2000]\n',
      3,
      /scheduler-config\.process\.port-range/,
    ],
    ['text that is not YAML', 'port: 0\nlog: {level: info]\n', 2, /./],
    ['a key that occurs twice', 'port: 0\nport: 1\n', 2, /unique/i],
    [
      'a default that breaks the rules of services',
      'service-description-defaults:\n  concurrency-level: -1\n',
      2,
      /concurrency-level/,
    ],
  ]
  for (const [story, yaml, line, text] of rows) {
    await t.test(story, async t => {
      const file = join(scratch, `${story.replaceAll(' ', '-')}.yaml`)
      writeFileSync(file, yaml)
      const args = ['--json', '--port', '0', '--data-dir', join(scratch, 'bad-config'), '--config', file]
      await expectRefusal(t, args, new RegExp(`^waiter: ${file}:${line}: .*${text.source}`, text.flags))
    })
  }
  await t.test('a missing file is reported', async t => {
    const file = join(scratch, 'missing.yaml')
    const args = ['--json', '--port', '0', '--data-dir', join(scratch, 'bad-config'), '--config', file]
    await expectRefusal(t, args, new RegExp(`^waiter: .*${file}`))
  })
})

t.test('the configuration and its values may come from open files of the shell', long(), async t => {
  const script = `WAITER_SHUTDOWN_GRACE_MS_FILE=/dev/fd/7 "$0" scripts/start.mjs --data-dir "$1" --config <(echo 'port: x') 7<<<y`
  const { status, stderr } = spawnSync('bash', ['-c', script, process.execPath, join(scratch, 'shell')], {
    encoding: 'utf8',
  })
  t.equal(status, 1)
  t.match(stderr, /WAITER_SHUTDOWN_GRACE_MS_FILE: shutdown-grace-ms: .*\n\/dev\/fd\/\d+:1: port: /)
})

t.test('the pinned Node takes the place of another Node, so that no parent stays', long(), async t => {
  // The launcher starts at once on the pinned Node, so this one pretends to be another file.
  const otherNode = `data:text/javascript,if (process.argv[1].endsWith('start.mjs')) process.execPath = '/bin/sh'`
  await using waiter = await startWaiter({ environment: { NODE_OPTIONS: `--import="${otherNode}"` } })
  t.match(readFileSync(`/proc/${waiter.pid}/cmdline`, 'utf8'), 'server-main.js')
  t.match(readFileSync(`/proc/${waiter.pid}/status`, 'utf8'), `PPid:\t${process.pid}\n`)
  t.equal(await waiter.interrupt(), 0)
})

t.test('a missing certificate is reported, and nothing else is printed', async t => {
  const file = join(scratch, 'no-certificate.yaml')
  writeFileSync(file, 'server-options: {ssl-port: 0, certificates: [{cert: /no/such.pem, key: /no/such.key}]}\n')
  const args = [
    '--nodes',
    '1',
    '--workers',
    '1',
    '--port',
    '0',
    '--data-dir',
    join(scratch, 'no-certificate'),
    '--config',
    file,
  ]
  const { code, stderr } = await runWaiter(args)
  t.equal(code, 1)
  t.match(stderr, /^waiter: [^\n]*\/no\/such\.pem[^\n]*\n$/)
})

t.test('a public address without logins is refused at every start, unless it is allowed', async t => {
  // Only this machine reaches that address, but Waiter cannot know it.
  const host = '127.1'
  const dataDirectory = join(scratch, 'open-access')
  const refused = await runWaiter(['--port', '0', '--host', host, '--data-dir', dataDirectory])
  t.match(refused, { code: 1, stderr: /^waiter: refusing to start: anyone .*allow-remote-access/s })
  t.notOk(existsSync(dataDirectory), 'the refusal comes before any change')

  const environment = { WAITER_AUTHENTICATOR_CONFIG__ONE_USER__ALLOW_REMOTE_ACCESS: 'true' }
  const waiter = await startWaiter({ args: ['--host', host], dataDirectory, environment })
  t.teardown(() => waiter.stop())
  t.equal((await waiter.request({ path: '/status' })).status, 200)
  t.match(waiter.log(), /"level":40.*anyone who can reach this Waiter \(host: 127\.1\) can run commands/)
  const check = ['--check', '--data-dir', dataDirectory]
  t.match(await runWaiter([...check, '--host', host]), refused, 'a check beside the running Waiter says the same')
  t.match(await runWaiter(check), { code: 0, stdout: /accepts the configuration/ })
  await waiter.stop()
  t.match(await runWaiter(['--port', '0', '--host', host, '--data-dir', dataDirectory]), refused, 'a later start')

  const guard = startGuard(dataDirectory, false)
  t.teardown(() => guard.dismiss())
  const args = ['scripts/start.mjs', '--nodes', '1', '--workers', '1', '--port', '0', '--host', host]
  const child = spawn(process.execPath, [...args, '--data-dir', dataDirectory], {
    env: { ...process.env, ...environment },
  })
  const ended = new Promise(resolve => child.once('close', resolve))
  const printed = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr'] as const)
    child[name].setEncoding('utf8').on('data', text => {
      printed[name] += text
    })
  await eventually(() => (printed.stderr === '' ? undefined : true), 'the warning')
  child.kill('SIGINT')
  t.equal(await ended, 0)
  t.match(printed.stdout, /Waiter is ready/)
  t.match(printed.stderr, /^\nWARNING: anyone who can reach this Waiter .*authenticator-config\.kind/)
})

t.test('a start checks that its port is free before it installs anything', async t => {
  const server = createServer()
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => server.close())
  const { port } = server.address() as AddressInfo
  // A fresh clone: nothing is installed, and no npm is to be found.
  const clone = join(scratch, 'clone')
  for (const name of ['scripts', 'package.json', 'package-lock.json'])
    cpSync(name, join(clone, name), { recursive: true })
  const run = (args: readonly string[]) =>
    spawnSync(process.execPath, [join(clone, 'scripts/start.mjs'), ...args], {
      env: { PATH: clone },
      encoding: 'utf8',
      timeout: 30_000,
    })
  t.match(run(['--port', String(port)]), {
    status: 1,
    stdout: '',
    stderr: new RegExp(`^waiter: port ${port} on 127\\.0\\.0\\.1 is in use: [^\\n]*--port[^\\n]*\\n$`),
  })
  t.match(run(['--port', '0']), { status: 1, stderr: /^waiter: installing \d+ packages/ })
})

t.test('invalid options are refused', async t => {
  for (const args of [['--nodes', '0'], ['--nodes', 'many'], ['--port', '70000'], ['--port']]) {
    const { code, stdout, stderr } = await runWaiter(args)
    t.equal(code, 2, args.join(' '))
    t.equal(stdout, '')
    t.match(stderr, new RegExp(`^waiter: .*${args[0]}`))
  }
  const unknown = await runWaiter(['--no-such-option'])
  t.equal(unknown.code, 2)
  t.match(unknown.stderr, /^waiter: .*--no-such-option/)
  const help = await runWaiter(['--help'])
  t.equal(help.code, 0)
  t.match(help.stdout, /--data-dir DIR/)
})
