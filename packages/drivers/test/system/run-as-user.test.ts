import { chmodSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@waiter/testkit'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { findAccount, parseAccount, type UserIdentity } from '../../src/process/accounts.ts'
import { nameAccount } from '../../src/process/created-accounts.ts'
import { createRunAsUser } from '../../src/process/run-as-user.ts'
import { findBarrier } from '../../src/process/sandboxes.ts'
import { FENCE, openScheduler, processesBelow } from '../support/open.ts'

const isRoot = process.getuid?.() === 0

const ANN = { uid: 1001, gid: 1002 }
for (const [title, answer, want] of [
  ['one group', 'ann:x:1001:1002::/home/ann:/bin/sh\n1002\n/usr/bin/setpriv\n', ANN],
  [
    'several groups',
    'ann:x:1001:1002::/home/ann:/bin/sh\n1002 27 4\n/usr/bin/setpriv\n',
    { ...ANN, groups: { ids: [1002, 27, 4], setpriv: '/usr/bin/setpriv' } },
  ],
  ['several groups that nothing can set', 'ann:x:1001:1002::/home/ann:/bin/sh\n1002 27 4\n', ANN],
  ['a broken entry', 'ann:x:a:b::\n', null],
  ['an empty answer', '', null],
] as const) {
  t.test(`accounts: ${title}`, async t => {
    t.strictSame(parseAccount(answer), want)
  })
}

t.test('the account nobody is found; numbers and options are not taken as names', async t => {
  t.match(await findAccount('nobody'), { uid: Number, gid: Number })
  for (const user of ['no-such-user-here', '0', '+0', '--help', 'root:x', ''])
    t.equal(await findAccount(user), null, user)
})

interface Asked {
  readonly isRoot?: boolean
  readonly guestAccount?: string
}

function askAs({ isRoot = true, guestAccount }: Asked) {
  const accounts = new Map<string, UserIdentity>([
    ['ann', ANN],
    ['nobody', { uid: 65534, gid: 65534 }],
    ['toor', { uid: 0, gid: 0 }],
  ])
  const asked: string[] = []
  const clock = { nowMs: 0 }
  const findIdentity = createRunAsUser({
    isRoot,
    guestAccount,
    nowMs: () => clock.nowMs,
    findAccount: async user => {
      asked.push(user)
      return accounts.get(user) ?? null
    },
  })
  return { findIdentity, accounts, asked, clock }
}

for (const [setup, user, want] of [
  [{ isRoot: false }, 'carol', null],
  [{}, 'root', null],
  [{}, 'ann', ANN],
  [{ guestAccount: 'nobody' }, 'ann', ANN],
  [{ guestAccount: 'nobody' }, 'carol', { uid: 65534, gid: 65534 }],
  [{}, 'carol', /"carol" \(run-as-user\) has no account .*\(useradd\).* scheduler-config\.process\.guest-account/],
  [{ guestAccount: 'dave' }, 'carol', /"carol".*guest-account \(dave\)/],
  [{ guestAccount: 'toor' }, 'carol', /guest-account \(toor\) is root/],
  [{ guestAccount: 'root' }, 'carol', /guest-account \(root\)/],
] as const) {
  t.test(`${user} with ${JSON.stringify(setup)}`, async t => {
    const { findIdentity } = askAs(setup)
    if (want instanceof RegExp) await t.rejects(findIdentity(user), { code: 'WTR_NO_ACCOUNT', message: want })
    else t.strictSame(await findIdentity(user), want)
  })
}

t.test("with created accounts, no user gets root or another of the machine's accounts", async t => {
  const findIdentity = createRunAsUser({
    isRoot: true,
    guestAccount: 'nobody',
    nowMs: () => 0,
    findAccount,
    provideAccount: async () => ANN,
  })
  for (const user of ['root', 'nobody', 'carol']) t.strictSame(await findIdentity(user), ANN)
})

t.test('each user gets a valid account name of their own', async t => {
  t.strictSame(['waiter', 'root', 'ann'].map(nameAccount), ['waiter', 'waiter-root', 'waiter-ann'])
  const odd = ['Ann', 'ann@example.com', 'änn', 'ann\n', '--help', 'a'.repeat(25), 'a'.repeat(26), 'a'.repeat(27)]
  const names = ['ann', ...odd, nameAccount('Ann'), nameAccount('Ann').slice(7)].map(nameAccount)
  t.equal(new Set(names).size, names.length)
  for (const name of names) t.match(name, /^waiter[a-z0-9_-]{1,26}$/)
})

t.test('account lookups are cached, and expire', async t => {
  const { findIdentity, accounts, asked, clock } = askAs({ guestAccount: 'nobody' })
  await Promise.all([findIdentity('ann'), findIdentity('ann'), findIdentity('carol')])
  t.strictSame(asked, ['ann', 'carol', 'nobody'])
  accounts.set('carol', { uid: 1003, gid: 1003 })
  clock.nowMs = 6_000
  t.strictSame(await findIdentity('carol'), { uid: 1003, gid: 1003 }, 'a new account is noticed soon')
  await findIdentity('ann')
  t.equal(asked.length, 4)
  clock.nowMs = 61_000
  await findIdentity('ann')
  t.equal(asked.length, 5)
})

t.test('a service without an account is refused before anything starts', async t => {
  const { findIdentity } = askAs({})
  const { scheduler } = await openScheduler(t, { findIdentity })
  const definition = createExampleDefinition('s', 'true', { 'run-as-user': 'carol' })
  await t.rejects(scheduler.create(definition, 1, FENCE), { code: 'WTR_NO_ACCOUNT', retryable: false })
})

t.test('reports a parent directory that other users cannot traverse', async t => {
  const home = t.testdir({ open: { closed: { open: {} } } })
  chmodSync(join(home, 'open/closed'), 0o700)
  const barrier = findBarrier(join(home, 'open/closed/open'))
  t.equal(barrier, findBarrier(home) ?? join(home, 'open/closed'))
})

if (!isRoot) t.test('a service runs as its user', { skip: 'needs root' })
else {
  const nobody = await findAccount('nobody')
  const setpriv = '/usr/bin/setpriv'
  const cases: [string, UserIdentity | null][] = [['its user', nobody]]
  if (nobody !== null && existsSync(setpriv))
    cases.push(['its user, with all groups', { ...nobody, groups: { ids: [nobody.gid, 4242, 4243], setpriv } }])
  for (const [title, identity] of cases) {
    t.test(`a service runs as ${title}, and nothing of its own runs as root`, async t => {
      const { scheduler, view, dataDir } = await openScheduler(t, { findIdentity: async () => identity })
      chmodSync(dataDir, 0o711)
      // The loader writes a line to stderr for each program that gets this variable.
      const unusual = { 'spring.profiles.active': 'a b', _EMPTY: '', LARGE: 'line\n'.repeat(6_553) }
      const env = { LD_PRELOAD: '/no/such/library', A: 'b c\n$d', ...unusual }
      const cmd = [
        'wc -l < stderr > before',
        'touch $HOME/file; id -u > uid; id -G > groups; stat -c %u . stderr >> uid; echo -n "$A" > a',
        'env -0 > variables',
        'env | grep -c ^WAITER_ENV_ > veiled; echo done > done; exec sleep 1000',
      ].join(';')
      await scheduler.create(createExampleDefinition('s', cmd, { 'run-as-user': 'nobody', env }), 1, FENCE)
      const [instance] = await view.until('runs', () => view.instances('s').length > 0 && view.instances('s'))
      const read = (name: string): string => readFileSync(join(String(instance?.logDirectory), name), 'utf8').trim()
      await eventually(() => existsSync(join(String(instance?.logDirectory), 'done')) || undefined, 'its end')
      t.strictSame(read('uid').split('\n').map(Number), [identity?.uid, identity?.uid, identity?.uid])
      t.strictSame(read('groups').split(' ').map(Number), identity?.groups?.ids ?? [identity?.gid])
      t.equal(read('file'), '', 'it can use its $HOME')
      t.equal(read('a'), env.A)
      const variables = read('variables').split('\0')
      for (const [name, value] of Object.entries({ ...unusual, npm_config_script_shell: '/bin/bash' }))
        t.ok(variables.includes(`${name}=${value}`), name)
      t.equal(read('veiled'), '0')
      t.equal(
        read('before'),
        identity?.groups === undefined ? '2' : '1',
        'wc sees it, setpriv does not: it starts as root',
      )
      await scheduler.kill({ ...instance!, graceMs: 5000, reason: 'test' }, FENCE)
      t.strictSame(await processesBelow(dataDir), [])
    })
  }
}
