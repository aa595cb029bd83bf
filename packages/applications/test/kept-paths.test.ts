import {
  chooseCopy,
  explainMissedChoice,
  findOwnerAt,
  isAnsweredBy,
  isGeneratedAsset,
  isSurelyMissed,
  placeBesideCode,
  placeInImage,
  widenToPlaces,
} from '@waiter/applications'
import { createServicesConfig, findKey } from '@waiter/services'
import { expandDataVariable } from '@waiter/services/data'
import t from 'tap'
import { findKeepProblems } from '../../services/src/platforms/keep-problems.ts'
import { addUnkeptPaths, warnOfUnkeptPaths } from '../src/data/unkept-paths.ts'
import { addPlaces, describeTemporaryFiles, recentPlacesOf } from '../src/index.ts'

const DAY_MS = 86_400_000

t.test('keep refuses paths that leave their place, belong to Waiter, or overlap', async t => {
  const check = (...paths: string[]) => findKey('keep')?.check(paths, 'keep', createServicesConfig())
  const wrong = [
    '',
    '/',
    '.',
    '../a',
    'a/../..',
    'a//b',
    '~/a',
    '$HOME',
    'HOME/a',
    'a%b',
    'a\n',
    '/proc',
    '/a:b',
    '/waiter/data',
  ]
  for (const path of [...wrong, '.waiter-kept/a', 'a'.repeat(100)]) t.match(check(path), /^keep cannot have/, path)
  t.match(check('var/db', 'var/'), /keep has var\/, and a path that/)
  t.equal(check('var', 'var2', '.data', 'my files', '/process'), undefined)
})

t.test('keep needs a data directory, and paths of the right kind', async t => {
  const problems = (more: object) => findKeepProblems({ 'data-directory': true, ...more }).join()
  t.match(findKeepProblems({ keep: ['a'] }), [/needs data-directory/])
  t.match(problems({ keep: ['/a'] }), /a process can keep only/)
  t.match(problems({ keep: ['HOME'], image: 'a' }), /an image needs/)
  t.match(problems({ keep: ['HOME'], env: { HOME: '/a' } }), /env cannot set HOME/)
  t.strictSame([findKeepProblems({ keep: [] }), problems({ keep: ['/a'], image: 'a' })], [[], ''])
})

t.test('only the whole name $WAITER_DATA is replaced', async t => {
  const env = { A: 'file:$WAITER_DATA/a', B: `$\{WAITER_DATA}x:$WAITER_DATA`, C: '$WAITER_DATABASE', D: '$HOME' }
  t.strictSame(expandDataVariable(env, '/$&'), { A: 'file:/$&/a', B: '/$&x:/$&' })
})

t.test('Waiter never guesses among several copies, and waits for the instance of one', async t => {
  const copy = (id: string, year: number, isInUse = false) => ({
    id,
    files: 1,
    bytes: 2,
    changedAt: `200${year}`,
    isInUse,
  })
  const two = [copy('old', 1), copy('new', 2)]
  const decide = (copies: typeof two, chosen: string[] = [], otherHosts: string[] = []) => {
    const decision = chooseCopy({ token: 'shop', path: 'HOME', copies, chosen, otherHosts })
    return decision.kind === 'start' ? decision.copy?.id : decision.problem.message
  }
  t.strictSame([decide([]), decide([copy('only', 1)])], [undefined, 'only'])
  t.strictSame([decide(two, ['old']), decide(two, ['newest']), decide(two, ['none'])], ['old', 'new', undefined])
  for (const chosen of [[], ['mistyped']]) t.match(decide(two, chosen), /choose .* new \(1 file, 2 bytes, .*\), old \(/)
  const equal = two.map(one => ({ ...one, content: 'a' }))
  t.equal(decide(equal), 'new', 'equal copies need no choice')
  t.match(decide([{ ...equal[0]!, isInUse: true }, equal[1]!]), /only after the instance/)
  t.match(decide([], ['newest'], ['b']), /one on the host b/)
  t.match(decide([copy('only', 1, true)]), /only after the instance .* has stopped/)
})

t.test('a choice fails if another copy was taken, but may be repeated', async t => {
  const taken = [{ path: 'data', copy: 'new', newest: true }]
  const explain = (word: string, outcome = {}) =>
    explainMissedChoice('shop', [word], { used: false, taken, ...outcome })
  t.strictSame([explain('new'), explain('newest')], [undefined, undefined])
  for (const word of ['old', 'none']) t.match(explain(word), /data has begun with the copy new.*data recover shop$/)
  t.match(explain('mistyped', { used: true }), /--from mistyped has no effect/)
  t.equal(explain('old', { used: true, taken: [] }), undefined, 'a host of 0.4.0 has used the choice')
  t.match(explain('old', { taken: [] }), /has done so already/)
  t.notOk(isSurelyMissed(['newest'], []), 'a script may repeat the choice that it made under 0.4.0')
  t.ok(isSurelyMissed(['old'], []) && isSurelyMissed(['none'], taken))
})

t.test('the suggested path has no code in it', async t => {
  const written = ['var/db/a.db', 'app.db', 'app.db-wal', 'public/uploads/1/a.png', 'src/state.json']
  const places = placeBesideCode(written, ['server.js', 'var/.gitkeep', 'public/index.html', 'src/lib/a.ts'])
  t.strictSame(
    places.map(({ path }) => path),
    ['app.db', 'public/uploads', 'src/state.json', 'var'],
  )
  const added = ['/app/a.db', '/srv/notes', '/srv/notes/1/a', '/tmp/a', '/run/a', '/var/cache/a/b', '/var/lib/x/a']
  t.strictSame(
    placeInImage(
      ['/app', '/srv', '/var/lib/x', ...added].map(path => ({ path, isAdded: added.includes(path) })),
      '/app',
    ).map(({ path }) => path),
    [null, '/srv/notes', '/var/lib/x'],
  )
})

t.test('assets that a start writes are no data, but other files and later ones are', async t => {
  for (const path of ['static/app.min.js', 'public/asset-manifest.json', 'a.css'])
    t.strictSame([isGeneratedAsset(path, 1, 2), isGeneratedAsset(path, 3, 2)], [true, false], path)
  for (const path of ['db.json', 'secret.key', 'db.sqlite3']) t.notOk(isGeneratedAsset(path, 1, 2), path)
})

t.test('a notice names the files that are not kept, and the command that keeps them', async t => {
  const places = [
    { path: 'HOME', files: ['~/a\u001b[2J'] },
    { path: 'my db', files: ['my db/a'] },
  ]
  t.match(describeTemporaryFiles('shop', places, undefined), {
    message: /lost when the instance stops, such as ~\/a\?\[2J, my db\/a\./,
    command: "waiter data keep shop HOME 'my db'",
  })
  t.match(describeTemporaryFiles('shop', places, ['HOME']), {
    message: /with the next release/,
    places: [{ path: 'my db' }],
  })
  for (const keep of [[], ['HOME', 'my db/']]) t.equal(describeTemporaryFiles('shop', places, keep), undefined)
})

t.test('a place is no longer shown after 30 days, although no host has written the record since', async t => {
  const record = addPlaces({ token: 'shop', user: 'ann' }, [{ path: 'HOME', files: ['a'] }], { host: 'a', nowMs: 0 })
  t.equal(recentPlacesOf(record, 30 * DAY_MS - 1).length, 1)
  t.strictSame(recentPlacesOf(record, 30 * DAY_MS), [])
})

t.test('a record changes at most once a day for a place, and has a limit', async t => {
  const seen = [{ path: 'HOME', files: ['a', 'b', 'c', 'd'] }]
  const first = addPlaces({ token: 'shop', user: 'ann' }, seen, { host: 'a', nowMs: 0 })
  t.strictSame(first.places?.[0]?.files, ['a', 'b', 'c'])
  t.equal(addPlaces(first, seen, { host: 'a', nowMs: DAY_MS - 1 }), first)
  t.equal(addPlaces(first, seen, { host: 'b', nowMs: 1 }).places?.length, 2)
  const many = Array.from({ length: 99 }, (_, at) => ({ path: `p${at}`, files: [] }))
  t.match(addPlaces(first, many, { host: 'a', nowMs: 31 * DAY_MS }).places, { length: 60, 0: { path: 'p0' } })
})

t.test("the files of a stranger's service that names a token are not those of the token's owner", async t => {
  const first = { owner: 'alice', 'run-as-user': 'alice', 'last-update-time': 1, previous: {} }
  const token = { owner: 'bob', 'run-as-user': 'bob', 'last-update-time': 5, previous: first }
  t.strictSame([findOwnerAt(token, 2, 'alice'), findOwnerAt(token, 6, 'bob')], ['alice', 'bob'])
  t.equal(findOwnerAt(token, 6, 'carol'), undefined)
})

t.test('a path that a rollback has taken out of keep is named for a week', async t => {
  const previous = { owner: 'ann', keep: ['HOME', 'uploads'] }
  const advise = (changes: object, nowMs = 0) => {
    const record = { owner: 'ann', keep: ['HOME'], 'last-update-time': 0, previous, ...changes }
    return addUnkeptPaths(undefined, { name: 'shop', record }, nowMs)?.command
  }
  t.equal(advise({}), 'waiter data keep shop uploads')
  const aside = {
    places: [
      { path: 'uploads/a', files: [] },
      { path: 'var', files: [] },
    ],
    message: 'Stale.',
    command: 'waiter data recover shop',
  }
  t.match(addUnkeptPaths(aside, { name: 'shop', record: { owner: 'ann', previous } }, 0), {
    message: /^This version no longer keeps HOME, uploads.*may be older/,
    command: /^waiter data keep shop HOME uploads var$/,
  })
  t.equal(advise({}, 8 * 86_400_000), undefined)
  for (const changes of [{ owner: 'bob' }, { keep: [] }, previous]) t.equal(advise(changes), undefined)
})

t.test('the advice names no path that contains a kept one', async t => {
  const advise = (path: string, files: string[], kept: string) =>
    describeTemporaryFiles('shop', [{ path, files }], [kept])?.command
  t.equal(
    advise('var', ['var/a.db', 'var/b.db-wal', 'var/img/1/a'], 'var/a.db'),
    'waiter data keep shop var/b.db var/img',
  )
  t.equal(advise('var', ['var/db/a'], 'var/db'), undefined)
  t.equal(advise('/srv', ['/srv/a'], '/srv/db'), null)
})

t.test('a recovery keeps the directory that the status has advised', async t => {
  const places = [{ path: '.tmp', files: [] }]
  t.strictSame(widenToPlaces(['.tmp/a', '.tmp/b', 'c'], places, []), ['.tmp', 'c'])
  t.strictSame(widenToPlaces(['.tmp/a'], places, ['.tmp/b']), ['.tmp/a'])
  t.strictSame(widenToPlaces([], places, [], ['.tmp/a', 'built.css']), ['.tmp'], 'also without a database')
})

t.test('a version that keeps only a part of an earlier path gets a warning, and a wider one does not', async t => {
  const advise = (before: string, after: string) => {
    const record = { owner: 'ann', keep: [after], previous: { owner: 'ann', keep: [before] } }
    return [
      addUnkeptPaths(undefined, { name: 'shop', record }, 0)?.command,
      warnOfUnkeptPaths('shop', [before], [after]),
    ]
  }
  t.match(advise('var', 'var/db'), [/^waiter data keep shop var$/, /no longer keeps var\./])
  t.strictSame(advise('var/db', 'var'), [undefined, undefined])
})

t.test('a command can tell whether the host will accept its choice, and so can wait for a long copy', async t => {
  const copy = { bytes: 2_000, changedAt: '2026-01-01T00:00:00Z', isInUse: false }
  for (const ids of [[], ['a1', 'b2']]) {
    const input = { token: 'shop', path: 'up', copies: ids.map(id => ({ ...copy, id })), otherHosts: ['far'] }
    const { message } = chooseCopy({ ...input, chosen: [] }).problem
    for (const word of ['a1', 'b2', '1', 'c3', 'newest', 'none'])
      t.equal(isAnsweredBy(message, [word]), chooseCopy({ ...input, chosen: [word] }).kind === 'start', word)
  }
  t.notOk(isAnsweredBy('The disk is full.', ['none']))
})
