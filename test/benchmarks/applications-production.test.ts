/** The lists, the stages and the verdicts of `npm run bench -- applications --production`. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { type Entry, parseEntries } from '../../benchmarks/applications/production/entry.ts'
import { listRegistries } from '../../benchmarks/applications/production/network.ts'
import {
  createFindings,
  type Findings,
  type Operations,
  ReportedError,
  Stages,
  type Visitors,
} from '../../benchmarks/applications/production/stages.ts'
import { judge, summarizeVerdicts } from '../../benchmarks/applications/production/verdict.ts'

const README = readFileSync(new URL('../../benchmarks/applications/production/README.md', import.meta.url), 'utf8')
const SHOP = parseEntries(/```yaml\n([^`]+)/.exec(README)![1]!)[0]!

interface Faults {
  readonly failing?: readonly [stage: string, part: string]
  readonly visitors?: Partial<Visitors>
  readonly owner?: Partial<Operations>
}

function play({ failing, ...faults }: Faults) {
  let stage = ''
  const pass = async () => {}
  const visitors: Visitors = {
    visit: async visit =>
      failing?.[0] === stage && failing[1] in visit ? { part: failing[1], problem: 'It fails.' } : undefined,
    crowd: async () => ({ instances: 2, problem: undefined }),
    findExposed: async () => [],
    [Symbol.asyncDispose]: pass,
    ...faults.visitors,
  }
  const owner: Operations = {
    deploy: async () => '',
    followAdvice: pass,
    setUp: async () => visitors,
    keepFiles: async () => false,
    scaleOut: use => use(2),
    changeSecret: pass,
    changeCode: pass,
    rollBack: pass,
    reboot: pass,
    isWarned: false,
    ...faults.owner,
  }
  const stages = new Stages(SHOP, owner, seen => {
    stage = seen.stage
  })
  return judge(SHOP, isAdvised => stages.run({ isAdvised, isHeeding: false }))
}

void t.test('a list is refused if it has a step that would do nothing, or a login without a session', async t => {
  const parse = (change: object) => () => parseEntries(JSON.stringify([{ ...SHOP, ...change }]))
  for (const step of [{}, { open: '/', expect: 'a' }, { path: '/', see: 'a' }, { press: 'Return' }])
    t.throws(parse({ login: [step] }), /login\/0/)
  t.throws(parse({ session: undefined }), /needs the key session/)
})

void t.test('the marker is read after each stage', async t => {
  t.has(await play({}), { works: 'at the first try', data: 'kept', isFalseSuccess: false })
  for (const stage of ['second instance', 'changed secret', 'changed code', 'rollback', 'reboot'])
    t.has(await play({ failing: [stage, 'read'] }), { works: 'no', data: 'lost silently' }, stage)
  t.has(await play({ failing: ['reboot', 'read'], owner: { isWarned: true } }), { data: 'lost with a warning' })
  t.has(await play({ failing: ['reboot', 'login'] }), { data: 'unreadable' })
})

void t.test('the goal allows three failures in twenty, but no false success and no served file', async t => {
  const good = await play({})
  const isMet = async (faults: Faults, count = 1) =>
    summarizeVerdicts(
      Array(20)
        .fill(good)
        .fill(await play(faults), 0, count),
    ).isMet
  const refused = { owner: { deploy: () => Promise.reject(new ReportedError('It failed.', '')) } }
  t.ok(await isMet(refused, 3))
  t.notOk(await isMet(refused, 4))
  t.notOk(await isMet({ failing: ['first deployment', 'login'] }))
  t.notOk(await isMet({ visitors: { crowd: async () => ({ instances: 2, problem: 'The status is 401.' }) } }))
  t.notOk(await isMet({ visitors: { findExposed: async () => ['/db.sqlite3'] } }))
  t.has(await play({ visitors: { crowd: async () => ({ instances: 1, problem: undefined }) } }), { works: 'no' })
})

void t.test('advice counts only if the first message has it, and hides no harm of the first try', async t => {
  const message = 'Write:\n  cmd: "node a.js"\n  keep: [data]\nRun: waiter secrets set shop KEY'
  const follow = (change: Partial<Entry>, first: Partial<Findings> = {}) =>
    judge({ ...SHOP, ...change }, async isAdvised => ({
      ...createFindings(SHOP),
      ...(!isAdvised && { message, problems: ['It fails.'], ...first }),
    }))
  const advised = {
    advice: { cmd: 'node a.js', keep: ['data'] },
    'advice-commands': ['echo a | waiter secrets set shop KEY'],
  }
  t.has(await follow(advised), { works: 'with the first message' })
  t.has(await follow({ advice: { cmd: 'node b.js' } }), { works: 'with other changes' })
  t.has(await follow({ 'advice-commands': ['rm Procfile'] }), { works: 'with other changes' })
  const harm = { data: 'lost silently', exposed: ['/db'], isFalseSuccess: true } as const
  t.has(await follow({ advice: { mem: 1024 } }, harm), harm)
  t.has(await follow(advised, harm), { exposed: ['/db'], isFalseSuccess: false, isHarmedIfIgnored: true })
})

void t.test('builds reach only the registries that are configured', async t => {
  const environment = {
    PIP_INDEX_URL: 'http://localhost:81/simple',
    UV_DEFAULT_INDEX: 'http://127.0.0.1:81/simple',
    DATABASE_URL: 'http://db.test',
  }
  t.strictSame(listRegistries(environment, ['https://npm.test/\n']), [
    { host: 'npm.test', port: 443 },
    { host: '127.0.0.1', port: 81 },
  ])
})
