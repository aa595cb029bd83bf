import t from 'tap'
import { createServicesConfig } from '../src/config.ts'
import { checkAutomaticKeys, movesFiles } from '../src/keys/checks/automatic-keys.ts'
import { allowsWithdrawal } from '../src/rollout/going-back.ts'
import { protectKeptPaths } from '../src/writes/protect-kept-paths.ts'

const CHOSEN = { keep: ['up'], 'data-directory': true, 'single-instance': true }
const LIVE = {
  ...CHOSEN,
  keep: ['notes', 'up'],
  'automatic-keys': CHOSEN,
  'auto-keep': true,
  release: 'a',
  owner: 'ann',
}

t.test('a deployment drops no kept path, whichever command makes it', async t => {
  for (const [name, change, expected] of [
    ['a new release', { release: 'b', keep: ['notes'] }, ['notes', 'up']],
    ['a new release without a list', { release: 'b', keep: undefined }, ['notes', 'up']],
    ['the same code from a folder', { keep: ['notes'], 'deploy-keys': ['keep'] }, ['notes', 'up']],
    ['an update', { keep: ['notes'] }, ['notes']],
    ['an empty list', { release: 'b', keep: [] }, []],
    ['the opt-out', { release: 'b', keep: ['notes'], 'auto-keep': false }, ['notes']],
    ['another owner', { release: 'b', keep: ['notes'], owner: 'bob' }, ['notes']],
    ['an image', { release: 'b', keep: ['/data'], image: 'built' }, ['/data']],
    ['a value that is no list', { release: 'b', keep: 'notes' }, 'notes'],
  ] as const) {
    const { body, warnings } = protectKeptPaths({ ...LIVE, ...change }, LIVE)
    t.strictSame([body['keep'], warnings.length], [expected, expected.length === 2 ? 1 : 0], name)
  }
})

t.test("a single-instance that Waiter chose gives way to the owner's keys", async t => {
  const shared = { 'single-instance': false, 'automatic-keys': { ...CHOSEN, 'single-instance': false } }
  for (const [name, change, expected] of [
    ['no wish', {}, [true, 0]],
    ['max-instances', { 'max-instances': 4 }, [false, 1]],
    ['min-instances', { 'min-instances': 2 }, [false, 1]],
    ['a split', { 'traffic-split': { percent: 10 } }, [false, 1]],
    ["the owner's own value", { 'max-instances': 4, 'automatic-keys': { keep: ['up'] } }, [true, 0]],
    ['a fixed port', { ...shared, 'fixed-port': 8080 }, [true, 0]],
  ] as const) {
    const { body, warnings } = protectKeptPaths({ ...LIVE, ...change }, LIVE)
    t.strictSame([body['single-instance'], warnings.length], expected, name)
  }
})

t.test('a path that the earlier version lacks moves files, if Waiter has chosen keys', async t => {
  t.strictSame(
    [['notes'], ['up'], ['notes', 'up']].map(keep => movesFiles({ keep }, LIVE)),
    [true, true, false],
  )
})

t.test('a version that moves files can be withdrawn without a fallback period', async t => {
  const write = { ...LIVE, 'single-instance': false, 'withdraw-bad-versions': true, 'fallback-period-secs': 0 }
  t.strictSame(
    [write, { ...write, 'automatic-keys': undefined }].map(one => allowsWithdrawal(one, createServicesConfig())),
    [true, false],
  )
  t.notOk(movesFiles({}, { keep: ['up'] }), "a token with only the owner's keys is as before")
})

t.test('the record has only the keys that come with kept paths', async t => {
  t.equal(checkAutomaticKeys(CHOSEN, 'automatic-keys'), undefined)
  for (const wrong of [[], { mem: true }, { 'single-instance': 1 }, { keep: ['..'] }])
    t.match(checkAutomaticKeys(wrong, 'automatic-keys'), /^automatic-keys/)
})
