import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { createCommandLine } from './support/command-line.ts'

/** The answers of a Waiter on which the object `cart` of the namespace `shop` runs. */
const ANSWERS: Readonly<Record<string, unknown>> = {
  '/token': { owner: 'namespace shop' },
  '/apps': [{ 'service-id': 'cart-1', status: 'Running' }],
  '/tokens': [{ token: 'cart.shop' }, { token: 'cartoon' }],
  '/overview': { services: [], warnings: [], total: 0 },
}
const server = createServer(({ url = '' }, response) => response.end(JSON.stringify(ANSWERS[url.split('?')[0]!])))
await once(server.listen(0, '127.0.0.1'), 'listening')
const cli = createCommandLine(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
t.teardown(() => {
  server.close()
  cli.remove()
})

t.test('delete names the object of a running token, unless it is to be deleted as an orphan', async t => {
  t.match(await cli.runHere(['delete', 'cart.shop']), {
    code: 1,
    stderr: /^waiter: .*WaiterToken shop\/cart.*kubectl -n shop delete waitertoken cart\n/,
  })
  t.match(await cli.runHere(['delete', 'cart.shop', '--orphan']), { code: 1, stderr: /use --in-use/ })
})

t.test('status suggests the token of an object', async t => {
  t.match(await cli.runHere(['status', 'cart']), {
    code: 1,
    stdout: /no token or running service is named cart\n$/,
    stderr: /^waiter: did you mean cart\.shop\?\n$/,
  })
  t.match(await cli.runHere(['status', 'car']), { code: 1, stderr: /^$/ })
})
