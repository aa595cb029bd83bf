import t from 'tap'
import { renderStatus } from '../src/status/render-status.ts'
import type { ShownRow } from '../src/status/status-api.ts'

const ROW: ShownRow = {
  name: 'shop',
  kind: 'token',
  url: 'http://shop/',
  owner: 'alice',
  state: 'starting',
  since: null,
  'needs-attention': true,
  reason: `\u001b[2J${'x'.repeat(100)} ${'word '.repeat(80)}`,
  'serving-version': 'a'.repeat(40),
  'wanted-version': 'release-2026-\n12-25',
  'service-id': null,
  instances: 450,
  'wanted-instances': 500,
  'running-requests': 45_000,
  'waiting-requests': 100_000,
  requests: 1_000_000,
  errors: 100_000,
  'median-latency-ms': 120,
  'last-request': new Date(0).toISOString(),
}
const render = (services: readonly ShownRow[], linesMax: number) =>
  renderStatus(
    { services, total: services.length, warnings: [] },
    { columns: undefined, style: (_, text) => text, nowMs: 600_000, linesMax },
  )

t.test('long names, versions and reasons fit into 80 columns, and stay text', async t => {
  const name = 'n'.repeat(70)
  const lines = render([ROW, { ...ROW, name, url: `http://${name}.example.com/`, 'needs-attention': false }], Infinity)
  t.strictSame(
    lines.filter(line => line.length > 80 || /\p{Cc}/u.test(line)),
    [],
  )
  t.match(lines[1], /^shop +starting +aaaa…aaa→rele…-25 +450\/500 +45000 +100000 +120ms +100000 +10min$/)
  t.ok(lines.includes(name))
})

t.test('a degraded service shows its fix, and only a terminal shows another state', async t => {
  const remedy = { cause: 'memory', remedy: 'Raise mem.', command: 'waiter update shop --mem 256' }
  const row = { ...ROW, state: 'running', degraded: true, reason: 'Why.', ...remedy } as const
  const [, figures, , ...details] = render([row], Infinity)
  t.match(figures, /^shop +running /)
  t.strictSame(details, ['  ! Degraded: Why.', '    Fix: Raise mem.', '    Run: waiter update shop --mem 256'])
  const screen = { columns: 100, style: (_: string, text: string) => text, nowMs: 0, linesMax: Infinity }
  t.match(renderStatus({ services: [row], total: 1, warnings: [] }, screen).join('\n'), /shop +degraded .*! Why/s)
})

t.test('only a terminal shows the delay, as the first figure', async t => {
  const services = [{ ...ROW, 'median-delay-ms': 150, 'p99-delay-ms': 16_000 }]
  t.strictSame(render(services, Infinity), render([ROW], Infinity))
  const screen = { columns: 100, style: (_: string, text: string) => text, nowMs: 0, linesMax: Infinity }
  const [head, figures] = renderStatus({ services, total: 1, warnings: [] }, screen)
  t.match(head, /VERSION +DELAY +INST/)
  t.match(figures, / 16(\.0)?s +450\/500 .* 120ms /)
})

t.test('only a terminal suggests waiter deploy, for a token that has no version yet', async t => {
  const invalid = { ...ROW, cause: 'invalid-token', remedy: 'Set them.' }
  const empty = { ...invalid, 'wanted-version': null, 'missing-parameters': ['cmd'] }
  const screen = { columns: 100, style: (_: string, text: string) => text, nowMs: 0, linesMax: Infinity }
  const fixOf = (row: ShownRow) => renderStatus({ services: [row], total: 1, warnings: [] }, screen).at(-1)
  t.match(fixOf(empty), /Fix: Run waiter deploy/)
  t.equal(fixOf({ ...empty, 'missing-parameters': ['version'] }), '    Fix: Set them.')
  t.equal(fixOf(invalid), '    Fix: Set them.')
  t.equal(render([empty], Infinity).at(-1), '    Fix: Set them.')
})

t.test('a long command can be pasted', async t => {
  const name = 'n'.repeat(90)
  const lines = render([{ ...ROW, command: `waiter update ${name} --mem 256` }], Infinity)
  t.strictSame(lines.slice(-3), ['    Run: waiter update \\', `         ${name} \\`, '         --mem 256'])
})

t.test('a screen shows whole entries, and counts the rest', async t => {
  const lines = render([ROW, ROW, ROW], 16)
  t.equal(lines.length, 16)
  t.equal(lines.at(-1), '… and 1 more')
})

t.test('a schedule shows its last result, a later skip, and its next time', async t => {
  const at = (minutes: number): string => new Date(minutes * 60_000).toISOString()
  const entry = {
    cron: '* * * * *',
    'time-zone': 'UTC',
    call: 'POST /job',
    instances: null,
    next: at(11),
    until: null,
    last: { time: at(9), state: 'answered', status: 500, 'took-ms': 4_200, reason: null },
    skipped: { time: at(10), reason: 'The token was in maintenance.' },
  } as const
  const window = { ...entry, call: null, instances: 2, until: at(20), last: null, skipped: null }
  const text = render([{ ...ROW, schedule: [entry, window] }], Infinity)
    .join(' ')
    .replaceAll(/ +/g, ' ')
    .replaceAll(/\d\d:\d\d:\d\d/g, 'T')
  t.match(text, '(UTC). Last: T, status 500 after 4.2 s. Skipped: T. The token was in maintenance. Next: T.')
  t.match(text, '2 instances at "* * * * *" (UTC). Kept until T. Next: T.')
  const madeUp = { ...entry, skipped: { time: at(8), reason: 'Late.' } }
  t.match(render([{ ...ROW, schedule: [madeUp] }], Infinity).join(' '), /Skipped: /, 'a later call does not hide it')
})

t.test('only a terminal lists the versions, and their callers stay text', async t => {
  const time = new Date(0).toISOString()
  const callers = [{ user: 'billing', address: '10.0.0.7', agent: 'curl\u001b[2J', 'last-request': time }]
  const old = { id: '7d793037a0', version: '1', tags: ['v1'], latest: false, instances: 0 }
  const pinned = [{ 'service-id': 'shop-7', state: 'failing' as const, reason: 'It exits.' }]
  const versions = [
    { ...old, id: '5d41402abc', version: '2', tags: [], latest: true, pinned: [], use: { 'last-request': null } },
    { ...old, pinned, use: { 'last-request': time, callers } },
  ]
  const linesOf = (columns: number | undefined, more: object): readonly string[] =>
    renderStatus(
      { services: [{ ...ROW, ...more }], total: 1, warnings: [] },
      { columns, style: (_, text) => text, nowMs: 120_000, linesMax: Infinity },
    )
  t.strictSame(linesOf(undefined, { versions }), linesOf(undefined, {}))
  const [latest, tagged, trouble, caller] = linesOf(100, { versions }).slice(-4)
  t.equal(latest, '  Version 2 (5d41402abc, latest): 0 instances, no known request')
  t.equal(tagged, '  Version 1 (7d793037a0, tag v1): 0 instances, last request 2 min ago')
  t.equal(trouble, '    It exits. See: waiter explain shop-7')
  t.match(caller, /^ {4}2 min ago: billing at 10\.0\.0\.7, curl[ -~]+\[2J$/)
})
