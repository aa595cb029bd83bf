import { execFileSync } from 'node:child_process'
import t from 'tap'
import type { Ancestor } from '../src/process/starter.ts'
import { findOpenFilesLimit, findUnit, readUnitLimit } from '../src/process/starter-limits.ts'

type Told = readonly [program: string, openFiles: number | null, isForCommand?: 'sh -c']

for (const [story, ancestors, want] of [
  ['node packages/cli/bin/waiter.mjs up', [['bash', 1024]], 1024],
  [
    'waiter.mjs, which hands over to another Node',
    [
      ['node', 20_000],
      ['zsh', 1024],
    ],
    1024,
  ],
  [
    'npm start',
    [
      ['node', 20_000],
      ['node', 20_000],
      ['bash', 1024],
    ],
    1024,
  ],
  [
    'npx waiter up',
    [
      ['node', 20_000],
      ['dash', 20_000, 'sh -c'],
      ['node', 20_000],
      ['bash', 4096],
    ],
    4096,
  ],
  [
    'a script of somebody: its own limit counts',
    [
      ['node', 20_000],
      ['bash', 512, 'sh -c'],
      ['bash', 1024],
    ],
    512,
  ],
  [
    'systemd, which has other limits than its services',
    [
      ['node', 20_000],
      ['systemd', 1_000_000],
    ],
    333,
  ],
  ['nobody: the first process of a container', [], null],
  ['no limit', [['bash', null]], null],
] as const satisfies readonly (readonly [string, readonly Told[], number | null])[]) {
  t.test(`the limit of open files comes from the shell: ${story}`, async t => {
    const look = (pid: number): Ancestor | null => {
      const told: Told | undefined = ancestors[pid - 1]
      if (told === undefined) return null
      const [program, openFiles, isForCommand] = told
      return {
        parentPid: pid + 1,
        program,
        openFiles,
        ignoresHangUp: false,
        wasNohup: false,
        isForCommand: isForCommand !== undefined,
      }
    }
    t.equal(
      findOpenFilesLimit(1, look, () => 333),
      want,
    )
  })
}

for (const [membership, want] of [
  ['0::/system.slice/waiter.service\n', ['waiter.service']],
  ['0::/system.slice/waiter.service/waiter\n', ['waiter.service']],
  ['2:cpu:/\n1:name=systemd:/system.slice/waiter.service\n0::/system.slice/waiter.service', ['waiter.service']],
  ['0::/user.slice/user-7.slice/user@7.service/app.slice/waiter.service\n', ['--user', 'waiter.service']],
  ['0::/user.slice/user-7.slice/session-2.scope\n', null],
  ['0::/user.slice/user-7.slice/user@7.service/app.slice/term.scope\n', null],
  ['', null],
] as const) {
  t.test(`finds the systemd unit in ${JSON.stringify(membership)}`, async t => {
    t.strictSame(findUnit(membership), want)
  })
}

t.test('nohup is detected although Node resets the ignored SIGHUP', async t => {
  const program = 'import("./packages/drivers/src/process/starter.ts").then(m => console.log(m.isStartedByNohup()))'
  const node = `${process.execPath} -e '${program}'`
  for (const [command, want] of [
    [node, 'false'],
    [`nohup ${node}`, 'true'],
    [`nohup /bin/sh -c "exec ${process.execPath} -e '${program.replaceAll('"', '\\"')}'"`, 'true'],
    [`trap '' HUP; ${node}`, 'true'],
  ] as const) {
    const stdout = execFileSync('/bin/bash', ['-s'], {
      input: command,
      stdio: ['pipe', 'pipe', 'ignore'],
      env: { ...process.env, _: '' }, // these tests may run under nohup
    })
    t.equal(String(stdout).trim(), want, command)
  }
  const shell = `env _=/usr/bin/nohup /bin/bash -c '${node.replaceAll("'", `'"'"'`)}; true'`
  const stdout = execFileSync('/bin/bash', ['-s'], { input: shell, stdio: ['pipe', 'pipe', 'ignore'] })
  t.equal(String(stdout).trim(), 'false', 'a shell in a terminal that nohup has started')
})

t.test("the shell's limit is found although Node raises its own", async t => {
  const program =
    'import("./packages/drivers/src/process/starter-limits.ts").then(m => console.log(m.findOpenFilesLimit()))'
  const input = `ulimit -S -n 777; ${process.execPath} -e '${program}'`
  t.equal(String(execFileSync('/bin/bash', ['-s'], { input })).trim(), '777')
})

t.test('systemctl is asked again after a time-out, and after no other error', async t => {
  const read = (...codes: string[]): number | null =>
    readUnitLimit(() => {
      const code = codes.shift()
      if (code === undefined) return '1024\n'
      throw Object.assign(new Error(code), { code })
    })
  t.strictSame([read(), read('ETIMEDOUT'), read('ENOENT'), read('ETIMEDOUT', 'ETIMEDOUT')], [1024, 1024, null, null])
})
