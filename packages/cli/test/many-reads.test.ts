import t from 'tap'
import { mockApi } from './support/mock-api.ts'

const NAMES = Array.from({ length: 48 }, (_, at) => `token-${at}`)

t.test('a backup reads eight tokens at a time, reuses its connections, and repeats a read that breaks', async t => {
  const sockets = new Set<unknown>()
  const held: (() => void)[] = []
  let reads = 0
  const command = await mockApi(t, ({ url = '', socket }, response) => {
    if (url.startsWith('/tokens?')) return void response.end(JSON.stringify(NAMES.map(token => ({ token }))))
    sockets.add(socket)
    held.push(++reads === NAMES.length ? () => socket.destroy() : () => response.end('{}'))
    if (held.length === 8 || reads > NAMES.length) for (const answer of held.splice(0)) answer()
  })
  t.match(await command.runHere(['token-syncer', 'backup-tokens', 'all.json']), { code: 0, stdout: /^48 tokens/ })
  t.equal(reads, NAMES.length + 1)
  t.ok(sockets.size <= 17, 'at most two rounds and the repeated read need new connections')
})
