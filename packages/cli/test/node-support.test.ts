import t from 'tap'
import { computeSupportEndMs, describeUnsupportedNode } from '../src/deploy/detect/node-support.ts'
import { parseRange } from '../src/deploy/detect/node-version.ts'
import type { Files } from './support/folders.ts'
import { listWarnings } from './support/plans.ts'

const PROBLEM = 'which no longer gets security fixes.'
const REMEDY = 'To get Node 24, write in package.json:\n  "engines": { "node": "24.x" }'

function describe(day: string, versions: readonly string[], range?: string): string | undefined {
  const ranges = range === undefined ? [] : [{ text: range, intervals: parseRange(range)! }]
  const hosts = versions.map((version, at) => ({
    node: `n${at}`,
    'host-version': version,
    'waiter-version': '24.12.0',
  }))
  return describeUnsupportedNode(ranges, hosts, Date.parse(day))
}

t.test("the support of each Node ends as in Node's schedule", async t => {
  const lastDayOf = (major: number): string => new Date(computeSupportEndMs(major) - 1).toISOString().slice(0, 10)
  t.strictSame([14, 15, 20, 24, 25, 26, 27].map(lastDayOf), [
    '2023-04-30',
    '2021-06-01',
    '2026-04-30',
    '2028-04-30',
    '2026-06-01',
    '2029-04-30',
    '2030-04-30',
  ])
})

t.test('a Node without security fixes is named, with the line that selects another', async t => {
  t.equal(describe('2026-04-30', ['20.20.2']), undefined)
  t.equal(describe('2026-05-01', ['20.20.2']), `The project runs with Node 20.20.2, ${PROBLEM} ${REMEDY}`)
  t.equal(describe('2027-01-01', ['25.1.0'], '>=24'), `The project runs with Node 25.1.0, ${PROBLEM} ${REMEDY}`)
  for (const version of ['20.20.2', '25.1.0']) t.equal(describe('2027-01-01', [version], '24.x'), undefined)
  t.equal(describe('2027-01-01', []), undefined)
})

t.test('the notice fits the hosts and the day', async t => {
  t.match(describe('2027-01-01', ['22.1.0', '20.20.2']), /Node 20\.20\.2 on n1, which/)
  t.match(describe('2028-05-01', ['26.1.0'], '24'), /Node 24\.12\.0, .* To get Node 26,/)
  t.match(describe('2028-05-01', ['20.20.2']), /Install a supported Node on Waiter's hosts, or upgrade Waiter\.$/)
})

t.test('a project that gets pnpm 10 without asking for it hears of the skipped install scripts', async t => {
  const warn = async (manifest: object, workspace: string): Promise<string> => {
    const files: Files = {
      'package.json': { scripts: { start: 'node a.js' }, ...manifest },
      'pnpm-lock.yaml': "lockfileVersion: '9.0'",
      'pnpm-workspace.yaml': workspace,
    }
    return (await listWarnings(t, files)).join()
  }
  t.match(await warn({}, 'packages: []'), /gets pnpm 10, which skips the install scripts/)
  t.strictSame([await warn({}, 'allowBuilds: {}'), await warn({ packageManager: 'pnpm@10.1.0' }, '')], ['', ''])
})
