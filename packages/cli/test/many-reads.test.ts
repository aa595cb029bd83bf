import t from 'tap'
import { mockApi } from './support/mock-api.ts'

const NAMES = Array.from({ length: 50 }, (_, at) => `token-${at}`)

t.test('a backup of all tokens reads them over one connection, and opens another if that breaks', async t => {
  const sockets = new Set<unknown>()
  let reads = 0
  const command = await mockApi(t, ({ url = '', socket }, response) => {
    if (url.startsWith('/tokens?')) return void response.end(JSON.stringify(NAMES.map(token => ({ token }))))
    sockets.add(socket)
    if (++reads === NAMES.length) socket.destroy()
    else response.end('{}')
  })
  t.match(await command.runHere(['token-syncer', 'backup-tokens', 'all.json']), { code: 0, stdout: /^50 tokens/ })
  t.strictSame([reads, sockets.size], [NAMES.length + 1, 2])
})
