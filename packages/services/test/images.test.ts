import t from 'tap'
import {
  changeLogin,
  describePulls,
  type LoginsRecord,
  openLogin,
  type PullReport,
  parseImageReference,
  renewLogins,
} from '../src/images/index.ts'
import { LOGINS_PER_OWNER_MAX } from '../src/images/registry-logins.ts'
import type { SecretSealer } from '../src/index.ts'

const DIGEST = `sha256:${'a'.repeat(64)}`

t.test('names of images are completed as in Docker', async t => {
  const cases = [
    ['nginx', 'docker.io', 'docker.io/library/nginx', 'latest', undefined],
    ['team/app:1.2', 'docker.io', 'docker.io/team/app', '1.2', undefined],
    ['index.docker.io/nginx:stable', 'docker.io', 'docker.io/library/nginx', 'stable', undefined],
    ['localhost:5000/app', 'localhost:5000', 'localhost:5000/app', 'latest', undefined],
    [`GHCR.io/a/b__c:v1@${DIGEST}`, 'ghcr.io', 'ghcr.io/a/b__c', 'v1', DIGEST],
    ['[::1]:5000/app:2', '[::1]:5000', '[::1]:5000/app', '2', undefined],
    ['containers-storage:app', 'docker.io', 'docker.io/library/containers-storage', 'app', undefined],
  ] as const
  for (const [text, registry, repository, tag, digest] of cases)
    t.strictSame(parseImageReference(text), { registry, repository, tag, digest }, text)
  const bad = [
    '',
    'App',
    'a b',
    'a/../b',
    'a:',
    'a@sha256:1',
    'https://a.io/b',
    'dir:/etc',
    'a?b',
    DIGEST,
    'a'.repeat(64),
  ]
  for (const text of bad) t.equal(parseImageReference(text), undefined, text)
})

const sealerOf = (key: string): SecretSealer => ({
  seal: (text, context) => `${key}|${context}|${text}`,
  open: (sealed, context) => (sealed.split('|')[1] === context ? sealed.split('|')[2] : undefined),
  renew: sealed => sealed.replace(/^\w+/, key),
})

t.test('a login opens only for its owner and registry, and their number is limited', async t => {
  const sealer = sealerOf('old')
  const login = { username: 'robot', password: 'secret' }
  const add = (record: LoginsRecord, registry: string) =>
    changeLogin(record, { owner: 'bob', registry, login, user: 'bob', nowMs: 1 }, sealer)
  let record: LoginsRecord = { logins: [] }
  for (let count = 0; count < LOGINS_PER_OWNER_MAX; count++) {
    const added = add(record, `r${count}.example`)
    if (added.ok) record = added.value
  }
  t.match(add(record, 'more.example'), { ok: false, error: 'which is the limit' })
  t.equal(add(record, 'r0.example').ok, true)
  const first = record.logins[0]!
  t.strictSame(openLogin('bob', first, sealer), login)
  t.equal(openLogin('eve', first, sealer), undefined)
  t.equal(openLogin('bob', { ...first, registry: 'other.example' }, sealer), undefined)
  t.equal(renewLogins('bob', record, sealer), undefined)
  t.match(renewLogins('bob', record, sealerOf('new'))?.logins[0]?.sealed, /^new\|/)
})

t.test('reports of pulls expire, name the host, and show failures first', async t => {
  const report = (until: number, text: string, failed = false): PullReport => ({
    until,
    pulls: [{ token: 'web', text, failed }],
  })
  const textOf = (reports: Record<string, PullReport>) =>
    describePulls(new Map(Object.entries(reports)), 5).get('web')?.text
  t.equal(textOf({ a: report(9, 'Pulling.') }), 'Pulling.')
  t.equal(textOf({ a: report(5, 'Pulling.') }), undefined)
  t.equal(textOf({ a: report(9, 'Pulling.'), b: report(9, 'Pulling.') }), 'On host a and 1 more: Pulling.')
  t.equal(textOf({ a: report(9, 'Pulling.'), b: report(9, 'Full.', true) }), 'On host b: Full.')
})
