/** The lists, the checks and the verdicts of `npm run bench -- applications`. */
import t from 'tap'
import {
  type Entry,
  hasPassed,
  parseStories,
  RefusedError,
  type Stage,
  tellStory,
} from '../../benchmarks/applications/story.ts'
import { type Answer, type Request, Visitor } from '../../benchmarks/applications/visitor.ts'

const SITE = 'http://notes.localhost:9091/'
const NOTES: Entry = {
  name: 'notes',
  kind: 'Node',
  repository: 'someone/notes',
  commit: 'a'.repeat(40),
  licence: 'MIT',
  state: 'database',
  change: { file: 'index.html', text: 'Notes', path: '/' },
  checks: [{ path: '/' }, { path: '/about' }],
  data: { write: [{ path: '/note', body: '{marker}' }], read: [{ path: '/note', expect: '{marker}' }] },
}

const answer = (text: string, status = 200, headers: Answer['headers'] = {}): Answer => ({ status, headers, text })

void t.test('a list is refused if a check could pass without showing anything', async t => {
  const parse = (...list: object[]) => parseStories(JSON.stringify(list))
  t.strictSame(parse(NOTES), [NOTES])
  const cases: [object, RegExp][] = [
    [{ checks: [{ path: '/' }] }, /0\/checks must NOT have fewer than 2/],
    [{ checks: [{ path: '/' }, { path: '/a', expected: 'a' }] }, /checks\/1 must NOT have additional/],
    [{ change: undefined }, /notes needs the keys state and change/],
    [{ data: undefined }, /notes has state, so it needs the key data/],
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

void t.test('an upload has the form, and a file with the marker', async t => {
  const requests: Request[] = []
  const visitor = new Visitor(SITE, async request => answer(`${requests.push(request)}`), 'M')
  await visitor.run([{ path: '/', form: { home: '{site}' }, files: { photo: '{marker}.png' } }])
  const { body, headers } = requests[0]!
  const parts = await new Response(body, { headers: { 'content-type': `${headers!['content-type']}` } }).formData()
  const photo = parts.get('photo') as File
  t.strictSame([parts.get('home'), photo.name, photo.type], ['http://notes.localhost:9091', 'M.png', 'image/png'])
  t.match(await photo.text(), /^.PNG.*M$/s)
})

interface Behaviour {
  readonly losesAt?: 'promote' | 'rollBack' | 'sleep' | 'restart'
  readonly needsCmd?: boolean
  readonly refusal?: Error
  readonly doesTagMove?: boolean
  readonly doesTrialLeak?: boolean
}

function createStage({ losesAt, needsCmd, refusal, doesTagMove, doesTrialLeak }: Behaviour): Stage {
  const editions = { notes: 0, v1: 1, next: 3 }
  let notes = ''
  const pass = (moment: string, edition: number) => async () => {
    editions.notes = edition
    if (moment === losesAt) notes = ''
  }
  const addressOf = async (tag: string) =>
    refusal === undefined ? `http://${tag}.localhost/` : Promise.reject(refusal)
  return {
    deploy: async (edition, settings, tag) => {
      if (needsCmd && settings['cmd'] === undefined) throw new Error('Write cmd.')
      if (tag === undefined || doesTrialLeak) editions.notes = edition
      if (doesTagMove) editions.v1 = edition
      return tag === undefined ? SITE : addressOf(tag)
    },
    tag: addressOf,
    shell: () => {},
    promote: pass('promote', 3),
    rollBack: pass('rollBack', 2),
    sleep: pass('sleep', 2),
    restart: pass('restart', 2),
    send: async ({ headers, body = '' }) => {
      notes += body
      return answer(`edition-${editions[`${headers!['host']}`.split('.')[0] as 'v1']} ${notes}`)
    },
  }
}

void t.test('the story notices lost data, a wrong version, and a refusal that is late or has no reason', async t => {
  const FIRST = 'at the first try'
  const refusal = new RefusedError()
  const cases: [Behaviour, Partial<Entry>, unknown[]][] = [
    [{}, {}, [true, FIRST, 'kept', 'works', 'works']],
    [{ losesAt: 'promote' }, {}, [false, 'no', 'lost', 'works', 'works']],
    [{ losesAt: 'rollBack' }, {}, [false, 'no', 'lost', 'works', 'works']],
    [{ losesAt: 'sleep' }, {}, [false, 'no', 'lost', 'works', 'works']],
    [{ losesAt: 'restart' }, {}, [false, 'no', 'lost', 'fails', 'works']],
    [{ doesTagMove: true }, {}, [false, FIRST, 'kept', 'fails', 'works']],
    [{ doesTrialLeak: true }, {}, [false, 'no', 'kept', 'works', 'works']],
    [{ refusal }, {}, [false, FIRST, 'kept', 'refused', 'refused']],
    [{ refusal }, { state: 'store' }, [true, FIRST, 'kept', 'refused', 'refused']],
    [{ refusal: new Error() }, { state: 'store' }, [false, FIRST, 'kept', 'fails', 'fails']],
    [{}, { advice: { cmd: './notes' } }, [true, FIRST, 'kept', 'works', 'works']],
    [{ needsCmd: true }, { advice: { cmd: './notes' } }, [true, 'after the message', 'kept', 'works', 'works']],
    [{ needsCmd: true }, {}, [false, 'no', 'not reached', 'not reached', 'not reached']],
  ]
  for (const [behaviour, change, expected] of cases) {
    const result = await tellStory({ ...NOTES, ...change }, createStage(behaviour))
    const { serves, data, tag, trial } = result
    t.strictSame([hasPassed(result), serves, data, tag, trial], expected, JSON.stringify([behaviour, change]))
  }
})
