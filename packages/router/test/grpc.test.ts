import { status } from '@grpc/grpc-js'
import t from 'tap'
import type { ErrorContext } from '../src/errors/error-context.ts'
import { renderRequestError } from '../src/errors/error-response.ts'
import { classifyResult, isGrpcRequest } from '../src/errors/grpc.ts'

const context: ErrorContext = {
  cid: 'cid-1',
  method: 'POST',
  host: 'a',
  path: '/test.Echo/Unary',
  query: null,
  accept: undefined,
  contentType: 'application/grpc',
  isGrpc: true,
  principal: null,
  serviceId: null,
  instanceId: null,
  supportInfo: [],
  timestamp: new Date(0),
  own: [['x-cid', 'cid-1']],
}

t.test('detects gRPC calls', async t => {
  const rows: [sentence: string, version: '1.1' | '2.0', contentType: string | undefined, isGrpc: boolean][] = [
    ['over HTTP/2, by its content type', '2.0', 'application/grpc', true],
    ['with an encoding', '2.0', 'application/grpc+proto', true],
    ['not what only begins so', '2.0', 'application/grpc-web', false],
    ['not without a type', '2.0', undefined, false],
    ['not over HTTP/1.1', '1.1', 'application/grpc', false],
  ]
  for (const [sentence, httpVersion, contentType, expected] of rows)
    t.equal(isGrpcRequest({ httpVersion, get: () => contentType }), expected, sentence)
})

t.test("a gRPC status stands for an HTTP status, and a caller's error for none from 500 on", async t => {
  const names = Object.keys(status).filter(name => !/^\d/.test(name)) as (keyof typeof status)[]
  const namesWith = (isWanted: (result: number) => boolean) =>
    names.filter(name => isWanted(classifyResult(200, String(status[name]))))
  t.strictSame(
    namesWith(result => result < 400),
    ['OK'],
  )
  t.strictSame(
    namesWith(result => result >= 500),
    ['UNKNOWN', 'DEADLINE_EXCEEDED', 'INTERNAL', 'UNAVAILABLE', 'DATA_LOSS'],
  )
  t.strictSame(
    namesWith(result => result === 429 || result === 503),
    ['RESOURCE_EXHAUSTED', 'UNAVAILABLE'],
  )
  for (const other of ['17', '', 'constructor']) t.equal(classifyResult(200, other), 400, `the code '${other}'`)
  t.equal(classifyResult(204, undefined), 204)
  t.equal(classifyResult(502, '0'), 502, 'a gRPC client ignores the code after such a status')
})

t.test('an error is trailers only: status 200, a gRPC status, the message in one line of ASCII', async t => {
  const rows: [httpStatus: number, code: string][] = [
    [400, '3'],
    [401, '16'],
    [403, '7'],
    [429, '14'],
    [500, '13'],
    [502, '14'],
    [503, '14'],
    [504, '4'],
    [418, '2'],
  ]
  for (const [httpStatus, code] of rows) {
    const answer = renderRequestError({ status: httpStatus, message: 'no' }, context)
    t.equal(answer.status, 200)
    t.equal(answer.body, undefined)
    t.strictSame(new Map(answer.headers).get('grpc-status'), code, `status ${httpStatus}`)
  }
  const answer = renderRequestError({ status: 503, message: '100 % full\n  try später' }, context)
  const headers = new Map(answer.headers)
  t.equal(headers.get('grpc-message'), '100 %25 full; try sp%C3%A4ter')
  t.equal(headers.get('content-type'), 'application/grpc')
  t.equal(headers.get('x-cid'), 'cid-1')
})

t.test('a client that accepts a page gets an error page', async t => {
  const answer = renderRequestError({ status: 503, message: 'no' }, { ...context, accept: 'application/json' })
  t.equal(answer.status, 503)
})
