import { computeRequestTimeouts, isCacheableSelection, isDescriptionHeader, renderGrpcTimeout } from '@waiter/services'
import t from 'tap'
import { readHeaderParameters } from '../src/request/header-parameters.ts'
import { parseGrpcTimeout } from '../src/request/request-timeouts.ts'
import { splitWaiterHeaders } from './fixtures.ts'

const waiterOf = (headers: Record<string, string>): ReadonlyMap<string, string> =>
  splitWaiterHeaders(Object.entries(headers).flat()).waiter

const parametersOf = (headers: Record<string, string>) => {
  const read = readHeaderParameters(waiterOf(headers))
  if (!read.ok) throw new Error(read.error)
  return read.value
}

t.test('H1 extracts Waiter headers in any case, and leaves the others unchanged', async t => {
  const split = splitWaiterHeaders([
    'Host',
    'h',
    'X-WAITER-Token',
    'a',
    'x-waiter',
    'no',
    'x-waiter-token',
    'b',
    'X-B',
    ' ',
  ])
  t.strictSame([...split.waiter], [['token', 'a,b']], 'repeated headers are one list')
  t.strictSame(split.passthrough, ['Host', 'h', 'x-waiter', 'no', 'X-B', ' '])
  t.strictSame(splitWaiterHeaders(['x-waiter-', 'v']).passthrough, [], 'a bare prefix is not forwarded either')
})

t.test('H2 text parameters stay text, and others are parsed as JSON', async t => {
  const { parameters } = parametersOf({
    'x-waiter-cmd': '123',
    'x-waiter-version': 'true',
    'x-waiter-scheduler': '1',
    'x-waiter-cpus': '1.5',
    'x-waiter-mem': 'lots',
    'x-waiter-health-check-proto': 'h2c',
    'x-waiter-allowed-params': 'A, B,,C',
    'x-waiter-metadata': '{"a":"b"}',
    'x-waiter-ports': '[[[[[[1]]]]]]',
  })
  t.strictSame(
    { ...parameters },
    {
      cmd: '123',
      version: 'true',
      scheduler: '1',
      cpus: 1.5,
      mem: 'lots',
      'health-check-proto': 'h2c',
      'allowed-params': ['A', 'B', 'C'],
      metadata: { a: 'b' },
      ports: '[[[[[[1]]]]]]',
    },
    'JSON that is too deep stays text',
  )
})

t.test('H3 parses map and param headers, and ignores unknown names', async t => {
  const { parameters, params, isPresent } = parametersOf({
    'x-waiter-env': '{"A":"1","B":"2"}',
    'x-waiter-env-b': '3',
    'x-waiter-Metadata-Team': 'Blue',
    'x-waiter-param-Size': 'XL',
    'x-waiter-nonsense': '1',
    'x-waiter-timeout': '1',
  })
  t.strictSame(JSON.parse(JSON.stringify(parameters)), { env: { A: '1', B: '3' }, metadata: { team: 'Blue' } })
  t.strictSame(JSON.parse(JSON.stringify(params)), { SIZE: 'XL' })
  t.ok(isPresent)
  t.notOk(parametersOf({ 'x-waiter-timeout': '1', 'x-waiter-token': 'a' }).isPresent)
  t.strictSame({ ...parametersOf({ 'x-waiter-env': 'oops', 'x-waiter-env-b': '3' }).parameters }, { env: 'oops' })
})

t.test('H4 hostile names touch no prototype', async t => {
  const { parameters, params } = parametersOf({
    'x-waiter-env-__proto__': 'x',
    'x-waiter-metadata-__proto__': 'x',
    'x-waiter-param-__proto__': 'x',
    'x-waiter-constructor': 'x',
    'x-waiter-__proto__': '{"cmd":"x"}',
    'x-waiter-env': '{"__proto__":{"polluted":"x"}}',
  })
  t.strictSame(Object.keys(parameters).sort(), ['env', 'metadata'])
  t.strictSame(Object.keys(params), ['__PROTO__'])
  t.ok(Object.hasOwn(parameters.metadata as object, '__proto__'), 'it is an ordinary key, to be refused later')
  t.equal(({} as Record<string, unknown>).polluted, undefined)
})

t.test('H5 rejects too many description headers', async t => {
  const many = Object.fromEntries(Array.from({ length: 257 }, (_, index) => [`x-waiter-env-a${index}`, 'x']))
  t.match(readHeaderParameters(waiterOf(many)), { ok: false, error: /at most 256 headers .* not 257/ })
  const long = JSON.stringify({ A: 'x'.repeat(16_384) })
  const tooLong = 'x-waiter-env can have at most 16384 characters, not 16392.'
  t.match(readHeaderParameters(waiterOf({ 'x-waiter-env': long })), { ok: false, error: tooLong })
})

t.test('H6 decides which selections a router may cache', async t => {
  const rows: [string, Record<string, string>, boolean][] = [
    ['nothing', {}, true],
    ['a token', { 'x-waiter-token': 'a' }, true],
    ['timeouts and debug', { 'x-waiter-token': 'a', 'x-waiter-timeout': '1', 'x-waiter-debug': 'true' }, true],
    ['a parameter', { 'x-waiter-cpus': '1' }, false],
    ['a variable', { 'x-waiter-env-a': '1' }, false],
    ['a param', { 'x-waiter-param-a': '1' }, false],
    ['metadata', { 'x-waiter-metadata-a': '1' }, false],
    ['an unsupported header', { 'x-waiter-maintenance': '1' }, false],
  ]
  for (const [title, headers, expected] of rows) {
    t.equal(isCacheableSelection(waiterOf(headers), ['maintenance']), expected, title)
  }
  t.notOk(isDescriptionHeader('constructor'))
})

const timeouts = { queueTimeoutMs: 1000, socketTimeoutMs: 2000, streamingTimeoutMs: 3000 }

t.test('Q1 headers override token timeouts up to a cap, and invalid values warn', async t => {
  const timeoutsOf = (headers: Record<string, string>) =>
    computeRequestTimeouts({ headers: waiterOf(headers), timeouts })
  t.strictSame(timeoutsOf({}), {
    ...timeouts,
    eventStreamTimeoutMs: 3_600_000,
    allowedSilenceMs: 0,
    totalTimeoutMs: Number.POSITIVE_INFINITY,
    grpcTimeoutMs: Number.POSITIVE_INFINITY,
    asyncRequestTimeoutMs: 60_000,
    asyncCheckIntervalMs: 3000,
    warnings: [],
  })
  t.strictSame(
    timeoutsOf({
      'x-waiter-queue-timeout': '5',
      'x-waiter-timeout': ' 6 ',
      'x-waiter-streaming-timeout': '7',
      'x-waiter-total-timeout': '10',
      'x-waiter-async-request-timeout': '8',
      'x-waiter-async-check-interval': '9',
    }),
    {
      queueTimeoutMs: 5,
      socketTimeoutMs: 6,
      streamingTimeoutMs: 7,
      totalTimeoutMs: 10,
      asyncRequestTimeoutMs: 8,
      asyncCheckIntervalMs: 9,
      grpcTimeoutMs: Number.POSITIVE_INFINITY,
      eventStreamTimeoutMs: 7,
      allowedSilenceMs: 7,
      warnings: [],
    },
  )
  for (const value of ['', 'abc', '1.5', '1e3', '-5', 'NaN']) {
    const read = timeoutsOf({ 'x-waiter-timeout': value })
    t.equal(read.socketTimeoutMs, 2000, value)
    t.match(read.warnings, [/^x-waiter-timeout was ignored: .* 2000 applies/])
  }
  t.match(timeoutsOf({ 'x-waiter-total-timeout': '-1' }).warnings, [/must be positive; none applies/])
  const capped = timeoutsOf({ 'x-waiter-timeout': '3600001', 'x-waiter-async-request-timeout': '9'.repeat(400) })
  t.match(capped, { socketTimeoutMs: 3_600_000, asyncRequestTimeoutMs: 14_400_000 })
  t.equal(capped.warnings.length, 2)
})

t.test('Q4 event streams may be idle for an hour unless a streaming timeout is set', async t => {
  const eventStreamOf = (headers: Record<string, string>, isStreamingTimeoutSet: boolean) =>
    computeRequestTimeouts({ headers: waiterOf(headers), timeouts: { ...timeouts, isStreamingTimeoutSet } })
      .eventStreamTimeoutMs
  t.equal(eventStreamOf({}, false), 3_600_000)
  t.equal(eventStreamOf({}, true), 3000, 'the token')
  t.equal(eventStreamOf({ 'x-waiter-streaming-timeout': '5' }, false), 5, 'the request')
  t.equal(eventStreamOf({ 'x-waiter-streaming-timeout': 'long' }, false), 3_600_000, 'a value of no use says nothing')
})

t.test('Q5 a time-out of 0 means no limit, except for the queue of a token', async t => {
  const limitsOf = (headers: Record<string, string>, token: typeof timeouts) => {
    const read = computeRequestTimeouts({ headers: waiterOf(headers), timeouts: token })
    const { queueTimeoutMs, socketTimeoutMs, streamingTimeoutMs, eventStreamTimeoutMs, totalTimeoutMs } = read
    return [queueTimeoutMs, socketTimeoutMs, streamingTimeoutMs, eventStreamTimeoutMs, totalTimeoutMs, ...read.warnings]
  }
  const [none, hour] = [Number.POSITIVE_INFINITY, 3_600_000]
  const zeros = { queueTimeoutMs: 0, socketTimeoutMs: 0, streamingTimeoutMs: 0 }
  const headers = Object.fromEntries(['queue-', '', 'streaming-', 'total-'].map(it => [`x-waiter-${it}timeout`, '0']))
  t.strictSame(limitsOf({}, zeros), [0, none, none, none, none])
  t.strictSame(limitsOf(headers, timeouts), [hour, hour, hour, hour, none])
  t.strictSame(limitsOf(headers, zeros), [hour, none, none, none, none])
})

t.test('Q6 only an explicit timeout allows an instance to be silent', async t => {
  for (const [headers, token, expected] of [
    [{}, {}, 0],
    [{}, { isSocketTimeoutSet: true }, 2000],
    [{}, { isSocketTimeoutSet: true, isStreamingTimeoutSet: true }, 3000],
    [{}, { isSocketTimeoutSet: true, socketTimeoutMs: 0 }, Number.POSITIVE_INFINITY],
    [{ 'x-waiter-timeout': '9000' }, {}, 9000],
    [{ 'x-waiter-timeout': 'long' }, {}, 0],
  ] as const) {
    const read = computeRequestTimeouts({ headers: waiterOf(headers), timeouts: { ...timeouts, ...token } })
    t.equal(read.allowedSilenceMs, expected, JSON.stringify([headers, token]))
  }
})

t.test('Q3 formats the remaining time of a gRPC deadline', async t => {
  for (const [leftMs, expected] of [
    [2_999.9, '2999m'],
    [1, '1m'],
    [0.25, '250000n'],
    [0.9999999, '999999n'],
    [1e-9, '1n'],
    [0, '1n'],
    [-3, '1n'],
    [99_999_999.9, '99999999m'],
    [100_000_000, '100000S'],
    [1e12, '99999999S'],
  ] as const) {
    t.equal(renderGrpcTimeout(leftMs), expected)
    t.ok(parseGrpcTimeout(expected)! <= Math.max(1, leftMs), `${expected} is not more than ${leftMs} ms`)
  }
})

t.test('Q2 gRPC deadlines', async t => {
  const rows: [string, number | undefined][] = [
    ['1H', 3_600_000],
    ['2M', 120_000],
    ['3S', 3000],
    ['4m', 4],
    ['5u', 1],
    ['6n', 1],
    ['123456789S', undefined],
    ['1', undefined],
    ['S', undefined],
    ['-1S', undefined],
    ['1s', undefined],
  ]
  for (const [value, expected] of rows) t.equal(parseGrpcTimeout(value), expected, value)
  const queueOf = (grpcTimeout: string, headers = {}) =>
    computeRequestTimeouts({ headers: waiterOf(headers), timeouts, grpcTimeout })
  t.match(queueOf('2S'), { queueTimeoutMs: 2100, grpcTimeoutMs: 2000 })
  t.strictSame(queueOf('2S').warnings, [])
  t.match(queueOf('2H'), { queueTimeoutMs: 3_600_000 })
  t.match(queueOf('2S', { 'x-waiter-queue-timeout': '50' }), { queueTimeoutMs: 50, grpcTimeoutMs: 2000 })
  t.match(queueOf('soon'), {
    queueTimeoutMs: 1000,
    grpcTimeoutMs: Number.POSITIVE_INFINITY,
    warnings: [/^grpc-timeout was ignored/],
  })
})
