import t from 'tap'
import { warnOfLending } from '../src/lookup/owners-service.ts'

async function warningsOf(version: string, options = {}) {
  const lines = []
  const api = {
    cluster: { name: 'main', url: 'http://waiter.localhost' },
    readSettings: async () => ({ 'git-version': version }),
    readToken: async () => ({ body: { owner: 'alice' } }),
    whoAmI: async () => 'admin',
    listTokens: async () => [{ token: 'shop' }],
  }
  await warnOfLending({ err: line => lines.push(line) }, api, 'shop', options)
  return lines
}

t.test('an administrator is warned of a router of an earlier release, and is not refused', async t => {
  t.match(await warningsOf('0.3.0'), [/runs the command of alice under your account/])
  t.strictSame(await warningsOf('0.3.0', { asMe: true }), [])
  t.strictSame(await warningsOf('0.4.0'), [])
})
