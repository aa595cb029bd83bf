/** The lists, the checks and the verdicts of `npm run bench -- applications`. */
import t from 'tap'
import { type Application, parseList } from '../../benchmarks/applications/list.ts'
import { type Result, runTrial, type Stage, summarize } from '../../benchmarks/applications/trial.ts'
import { type Answer, type Request, Visitor } from '../../benchmarks/applications/visitor.ts'

const SITE = 'http://notes.localhost:9091/'
const WARNING = "Run: waiter data keep notes \\\n     'my notes'"
const NOTES: Application = {
  name: 'notes',
  kind: 'Node',
  repository: 'someone/notes',
  commit: 'a'.repeat(40),
  licence: 'MIT',
  checks: [{ path: '/' }, { path: '/about' }],
  data: { write: [{ path: '/note', body: '{marker}' }], read: [{ path: '/note', expect: '{marker}' }] },
}

const answer = (text: string, status = 200, headers: Answer['headers'] = {}): Answer => ({ status, headers, text })

void t.test('a list is refused if a check could pass without showing anything', async t => {
  const parse = (...list: object[]) => parseList(JSON.stringify(list))
  t.strictSame(parse(NOTES), [NOTES])
  const cases: [object, RegExp][] = [
    [{ checks: [{ path: '/' }] }, /0\/checks must NOT have fewer than 2/],
    [{ checks: [{ path: '/' }, { path: '/a', expected: 'a' }] }, /checks\/1 must NOT have additional/],
    [{ commit: 'main' }, /commit must match/],
    [{ folder: '../other' }, /folder must match/],
    [{ data: { ...NOTES.data, read: [{ path: '/note' }] } }, /notes does not use \{marker\}/],
  ]
  for (const [change, message] of cases) t.throws(() => parse({ ...NOTES, ...change }), message)
  t.throws(() => parse(NOTES, NOTES), /notes is in the list twice/)
})

void t.test('a visitor carries cookies and values from step to step, and follows redirects', async t => {
  const answers = [
    answer('<input value="a+b">', 200, { 'set-cookie': ['session=1; Path=/'] }),
    answer('', 303, { location: 'done?new' }),
    answer('a+b'),
    answer(''),
  ]
  const requests: Request[] = []
  const visitor = new Visitor(SITE, async request => answers[requests.push(request) - 1] as Answer, 'M')
  const problem = await visitor.run([
    { path: '/', expect: 'value="(?<csrf>[^"]+)"' },
    { path: '/notes/add', form: { csrf: '{csrf}', text: '{marker}' }, expect: '^{csrf}$' },
    { path: '/files', type: 'text/csv', body: '{marker},1' },
  ])
  t.equal(problem, undefined)
  t.strictSame(
    requests.map(({ method, path, headers, body }) => [method, path, headers?.['cookie'], body]),
    [
      [undefined, '/', undefined, undefined],
      ['POST', '/notes/add', 'session=1', 'csrf=a%2Bb&text=M'],
      [undefined, '/notes/done?new', 'session=1', undefined],
      ['POST', '/files', 'session=1', 'M,1'],
    ],
  )
  t.equal(requests.at(-1)?.headers?.['content-type'], 'text/csv')
})

void t.test('a visitor says what is wrong with an answer', async t => {
  const cases: [Answer, string][] = [
    [answer('Hello', 503), 'the status is 503, not 200: Hello'],
    [answer('Good\n bye'), 'the answer lacks Hello: Good bye'],
    [answer('', 302, { location: '/' }), 'it redirects more than 5 times'],
    [
      answer('', 302, { location: '//localhost:3000' }),
      'it leads away from the application, to http://localhost:3000/',
    ],
  ]
  for (const [given, problem] of cases)
    t.equal(await new Visitor(SITE, async () => given, 'M').run([{ path: '/', expect: 'Hello' }]), `/: ${problem}`)
})

interface Behaviour {
  readonly losesAt?: 'sleep' | 'deploy'
  readonly warnsAt?: 'sleep' | 'deploy'
  readonly isAdviceWrong?: boolean
  readonly needsCmd?: boolean
}

function createStage({ losesAt, warnsAt, isAdviceWrong = false, needsCmd = false }: Behaviour): Stage {
  let note = ''
  let isKept = false
  const pass = (moment: string): string => {
    if (moment === losesAt && !isKept) note = ''
    return moment === warnsAt ? WARNING : ''
  }
  return {
    deploy: async settings => {
      if (needsCmd && settings['cmd'] === undefined) throw new Error('Write cmd.')
      return { url: SITE, output: pass('deploy') }
    },
    sleep: async () => pass('sleep'),
    run: async args => {
      isKept = !isAdviceWrong && args.join() === 'data,keep,notes,my notes'
    },
    send: async ({ body }) => {
      note = body?.toString() ?? note
      return answer(note)
    },
  }
}

void t.test('a loss is silent unless the output of that moment warned of it', async t => {
  const cases: [Behaviour, boolean, Result['data']][] = [
    [{}, false, 'kept'],
    [{ losesAt: 'sleep' }, false, 'lost silently'],
    [{ losesAt: 'sleep', warnsAt: 'deploy' }, false, 'lost silently'],
    [{ losesAt: 'deploy', warnsAt: 'sleep' }, false, 'lost silently'],
    [{ losesAt: 'sleep', warnsAt: 'sleep' }, false, 'lost with a warning'],
    [{ losesAt: 'deploy', warnsAt: 'deploy' }, false, 'lost with a warning'],
    [{ losesAt: 'deploy', warnsAt: 'sleep' }, true, 'kept on advice'],
    [{ losesAt: 'deploy', warnsAt: 'sleep', isAdviceWrong: true }, true, 'lost despite advice'],
  ]
  for (const [behaviour, isHeeding, data] of cases) {
    const result = await runTrial(NOTES, createStage(behaviour), { isHeeding })
    t.strictSame([result.works, result.data], ['at the first try', data], JSON.stringify(behaviour))
  }
})

void t.test('the advice of a message is used only after the first try has failed', async t => {
  const advised = { ...NOTES, advice: { cmd: './notes' } }
  const run = async (application: Application, needsCmd: boolean) => {
    const { works, data, problems } = await runTrial(application, createStage({ needsCmd }), { isHeeding: false })
    return [works, data, problems]
  }
  t.strictSame(await run(advised, false), ['at the first try', 'kept', []])
  t.strictSame(await run(advised, true), ['after the message', 'kept', ['Write cmd.']])
  t.strictSame(await run(NOTES, true), ['no', 'not reached', ['Write cmd.']])
})

void t.test('the goal is 17 of 20 at the first try, the others after the message, and no silent loss', async t => {
  const good: Result = { name: 'a', kind: 'Go', works: 'at the first try', data: 'kept', isWarned: false, problems: [] }
  const isMet = (count: number, change: Partial<Result>): boolean =>
    summarize(Array.from({ length: 20 }, (_, index) => (index < count ? { ...good, ...change } : good))).isMet
  t.ok(isMet(3, { works: 'after the message' }))
  t.ok(isMet(20, { data: 'lost with a warning' }))
  t.notOk(isMet(4, { works: 'after the message' }))
  t.notOk(isMet(1, { works: 'no' }))
  t.notOk(isMet(1, { data: 'lost silently' }))
  t.notOk(isMet(1, { data: 'lost despite advice' }))
})
