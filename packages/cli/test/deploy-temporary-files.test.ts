import t from 'tap'
import { nameTemporaryFiles } from '../src/deploy/temporary-files.ts'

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
