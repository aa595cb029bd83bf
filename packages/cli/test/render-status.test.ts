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

t.test('a screen shows whole entries, and counts the rest', async t => {
  const lines = render([ROW, ROW, ROW], 12)
  t.equal(lines.length, 12)
  t.equal(lines.at(-1), '… and 1 more')
})
