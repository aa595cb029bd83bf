import { WaiterError } from '@waiter/base'
import t from 'tap'
import { nameTemporaryFiles } from '../src/deploy/keep/temporary-files.ts'

t.test('a deployment says when the hosts have not looked for files in time', async t => {
  const rows = [
    ['a host is late', 1, {}, /could not check in time.*waiter status shop$/],
    ['all hosts have answered', 0, {}, /^$/],
    ['nothing needs keeping', 1, { keep: [] }, /^$/],
  ] as const
  for (const [name, unchecked, description, expected] of rows) {
    const told: string[] = []
    const api = { call: async () => ({ notice: null, unchecked }) }
    const target = { api, token: 'shop', tell: (text: string) => void told.push(text), stored: { version: '1' } }
    t.equal(await nameTemporaryFiles(target as never, description), undefined, name)
    t.match(told.join('\n'), expected, name)
  }
})

t.test('only the files of a container must be kept before the deployment', async t => {
  for (const [stored, path, expected] of [
    [{ version: '1' }, 'uploads', 'To keep them, run this right after the deployment: waiter data keep shop uploads'],
    [{ image: 'shop' }, '/data', 'To keep them, press Ctrl-C now and run: waiter data keep shop /data'],
  ] as const) {
    const told: string[] = []
    const api = {
      call: async () => ({
        notice: { places: [{ path, files: [`${path}/a`] }] },
        unchecked: 0,
        entries: [],
        problems: [],
      }),
    }
    await nameTemporaryFiles({ api, token: 'shop', tell: (text: string) => void told.push(text), stored } as never, {})
    t.equal(told.at(-1), expected)
  }
})

t.test('a refusal does not pass for an absence of files', async t => {
  const told: string[] = []
  const api = { call: () => Promise.reject(new WaiterError('Not you.', { code: 'WTR_FORBIDDEN', status: 403 })) }
  const target = { api, token: 'shop', tell: (text: string) => void told.push(text), stored: { version: '1' } }
  await nameTemporaryFiles(target as never, {})
  t.match(told.join('\n'), /could not check.*Not you/)
})

t.test('the command names the present copy, unless there may be several', async t => {
  const copy = { id: 'a1', state: 'in-place', place: 'code', keep: ['data'] }
  for (const [other, problems, flag] of [
    [{ keep: ['tmp'] }, [], ' --from a1'],
    [{ state: 'dropped' }, [], ' --from a1'],
    [{}, [], ''],
    [{ keep: [] }, ['a host is down'], ''],
  ] as const) {
    const notice = { places: [{ path: 'data', files: ['data/a'] }] }
    const api = { call: async () => ({ notice, entries: [copy, { ...copy, id: 'b2', ...other }], problems }) }
    const target = { api, token: 'shop', tell: () => undefined, stored: { version: '1' } }
    t.equal((await nameTemporaryFiles(target as never, {}))?.command, `waiter data keep shop data${flag}`)
  }
})

t.test('files that may lie on another host than the data directory are fetched instead of chosen', async t => {
  const copy = { id: 'a1', host: 'a', state: 'in-place', place: 'code', keep: ['data'] }
  const notice = { places: [{ path: 'data', files: ['data/a'] }] }
  const entries = [copy, { ...copy, id: 'b2', host: 'b', keep: [] }]
  const api = { call: async () => ({ notice, entries, problems: [] }) }
  const target = { api, token: 'shop', tell: () => undefined, stored: { version: '1' } }
  t.equal((await nameTemporaryFiles(target as never, {}))?.command, 'waiter data recover shop a1')
  entries.push({ ...copy, id: 'c3', place: 'home' }, { ...copy, id: 'd4', place: 'home' })
  t.equal((await nameTemporaryFiles(target as never, {}))?.command, 'waiter data recover shop', 'the user must choose')
})
