import { createPrng } from '@waiter/base'
import t from 'tap'
import { ClientAddresses } from '../src/request/client-address.ts'
import { CLIENTS_MAX } from '../src/routes/client-table.ts'
import { keyOfRoute, ROUTE_NAME_CHARS_MAX, RouteNamer } from '../src/routes/route-name.ts'
import { ROUTES_MAX, RouteTable } from '../src/routes/route-table.ts'
import { FakeExchange, headOf } from './support/fake-exchange.ts'

t.test('a route is the method, the first segments without ids, and the name of the first parameter', async t => {
  const rows = [
    ['GET /', 'GET /'],
    ['HEAD /users/', 'GET /users'],
    ['POST /users/17/posts', 'POST /users/*'],
    ['GET //a//b/c', 'GET /a/b'],
    ['GET /w?db=secret&cpu=1', 'GET /w?db'],
    ['GET /w?db', 'GET /w?db'],
    ['GET /w?', 'GET /w'],
    ['GET /w?1700000000', 'GET /w?*'],
    ['GET /static/app.js', 'GET /static/*'],
    ['GET /orders/f47ac10b-58cc', 'GET /orders/*'],
    ['GET /u/alice%40example', 'GET /u/*'],
    ['GET /oauth2/log-in', 'GET /oauth2/log-in'],
    ['GET /api/v1/users/17', 'GET /api/v1/users'],
    ['GET /v2/users/17/posts', 'GET /v2/users/*'],
    [`GET /${'a'.repeat(25)}`, 'GET /*'],
    ['POST /shop.Cart/Add', 'POST /*/Add'],
  ] as const
  const namer = new RouteNamer()
  for (const [request, expected] of rows) {
    const [method = '', path = ''] = request.split(' ')
    t.strictSame([namer.read(headOf({ method, path })), namer.name], [keyOfRoute(expected), expected], request)
  }
})

t.test('any name is short and printable, and has no value of a parameter', async t => {
  const prng = createPrng(1)
  const pieces = ['/', '/', 'api', 'v1', 'w'.repeat(24), '7', '.', '\n', '\u0161', 'é', ' ', '&']
  const text = () => Array.from({ length: prng.below(9) }, () => pieces[prng.below(pieces.length)]).join('')
  const namer = new RouteNamer()
  const wrong = Array.from({ length: 5_000 }, () => {
    const key = namer.read({ method: text(), path: text(), query: `${text()}=secret` })
    const { name } = namer
    return key === keyOfRoute(name) && name.length <= ROUTE_NAME_CHARS_MAX && /^(?!.*secret)[ -~]+$/.test(name)
      ? []
      : name
  })
  t.strictSame(wrong.flat(), [])
})

const wordOf = (count: number) => [...String(count)].map(digit => 'abcdefghij'[Number(digit)]).join('')

t.test('junk paths keep no busy route out, lose no count, and are forgotten', async t => {
  const table = new RouteTable()
  const sort = (path: string, nowMs = 0) => table.sort(headOf({ path }), nowMs)
  const names = new Set<string>()
  for (let count = 0; count < 1_000; count++) {
    sort(`/${wordOf(count)}`).news.arrivals += 1
    if (count >= 100 && count % 10 === 0) for (const _ of 'ab') names.add(sort('/busy').name)
  }
  const rows = table.take(0)
  t.strictSame([...names], ['GET /busy'])
  t.ok(rows.length <= ROUTES_MAX + 1)
  t.equal(
    rows.reduce((sum, { arrivals }) => sum + arrivals, 0),
    1_000,
  )
  const busy = sort('/busy')
  table.take(10_000)
  t.not(sort('/busy', 10_000), busy)
})

t.test('routes with open requests stay, further ones are `other`, and a limited one always has a place', async t => {
  const table = new RouteTable()
  for (let count = 0; count < ROUTES_MAX; count++) table.sort(headOf({ path: `/${wordOf(count)}` }), 0).open += 1
  const other = table.sort(headOf({ path: '/late' }), 60_000)
  t.equal(other.name, 'other')
  const [late, rest] = table.admit(['GET /late', 'other'])
  t.equal(table.sort(headOf({ path: '/late' }), 60_000).share, late)
  t.equal(rest, other.share)
})

t.test('clients beyond the limit count as one, and a client is forgotten with its last request', async t => {
  const table = new RouteTable()
  const open = (at: number, path = '/') =>
    table.clients.open(table.sort(headOf({ path }), 0).share, { id: `client ${at}`, isProxy: false })
  const opened = Array.from({ length: CLIENTS_MAX + 50 }, (_, at) => open(at))
  t.equal(new Set(opened).size, CLIENTS_MAX + 1)
  const [known, further] = [open(0, '/other'), open(-1, '/other')]
  t.equal(known.sender, opened[0]!.sender)
  t.not(further.sender, opened.at(-1)!.sender, 'the rest have a share on each route')
  for (const client of [...opened, known, further]) client.close()
  t.not(open(0).sender, known.sender)
})

t.test("a client's address is the last one that no trusted proxy has, and a proxy if it names another one", async t => {
  const rows = [
    [undefined, true, '127.0.0.1', false],
    ['192.0.2.1', false, '127.0.0.1', true],
    ['192.0.2.1', true, '192.0.2.1', false],
    ['192.0.2.9, 192.0.2.1 , 10.0.0.1', true, '192.0.2.1', true],
    ['10.0.0.2,10.0.0.1', true, '10.0.0.2', false],
    [',', true, '127.0.0.1', false],
  ] as const
  for (const [chain, isTrusted, id, isProxy] of rows) {
    const fake = new FakeExchange({
      head: headOf({ headers: chain === undefined ? {} : { 'x-forwarded-for': chain } }),
    })
    fake.hasWithheldFields = chain !== undefined
    const addresses = new ClientAddresses(address => isTrusted && !address.startsWith('192.'), { isOf: () => false })
    t.strictSame(addresses.of(fake.exchange, 'ada'), { id, isProxy }, chain)
  }
  const passedOn = new FakeExchange({ head: headOf({ headers: { 'x-forwarded-for': '192.0.2.9, 192.0.2.1' } }) })
  passedOn.hasWithheldFields = true
  const addresses = new ClientAddresses(() => false, { isOf: user => user === 'ada' })
  t.equal(addresses.of(passedOn.exchange, 'ada').id, '192.0.2.1', 'a front end of the same user names the client')
  t.equal(addresses.of(passedOn.exchange, 'eve').id, '127.0.0.1')
})
