import type { ServerResponse } from 'node:http'
import t from 'tap'
import { Pairing } from './support.ts'

const CASES = [
  ['a GET may be repeated', { method: 'GET' }, false, { kind: 'failed-before-response', retryable: true }],
  ['a POST may not', { method: 'POST' }, false, { kind: 'failed-before-response', retryable: false }],
  ['a response that has begun breaks off', { method: 'GET' }, true, { kind: 'failed-mid-response' }],
] as const

for (const backend of ['http', 'h2c'] as const) {
  t.test(`breakUpstream ends the requests of a hanging ${backend} backend, and sends none there again`, async t => {
    for (const [title, wanted, isAnswering, outcome] of CASES) {
      const pairing = new Pairing('h1', backend)
      await pairing.start()
      t.teardown(() => pairing.stop())
      const breakOff = (): void => {
        pairing.stopListening()
        pairing.proxy.breakUpstream('127.0.0.1', pairing.backendPort)
      }
      // The first request leaves a pooled connection. The engine normally replaces one that breaks.
      await pairing.ask({})
      const hanging: ServerResponse[] = []
      pairing.overrides = { onResponseHead: () => void setImmediate(breakOff) }
      pairing.handler = (_request, response) => {
        hanging.push(response)
        if (isAnswering) response.write('part')
        else breakOff()
      }
      await pairing.ask(wanted)
      t.has(pairing.outcomes.at(-1), outcome, title)
      t.equal(hanging.length, 1)
      t.equal(pairing.proxy.stats().upstreamConnections, 0)
    }
  })

  t.test(`breakUpstream reports a request that still connects to a ${backend} backend as not sent`, async t => {
    const pairing = new Pairing('h1', backend)
    await pairing.start()
    t.teardown(() => pairing.stop())
    pairing.onExchange = exchange => {
      pairing.forward(exchange)
      pairing.proxy.breakUpstream('127.0.0.1', pairing.backendPort)
    }
    await pairing.ask({ method: 'POST' })
    t.strictSame(pairing.outcomes, [{ kind: 'not-sent', reason: 'connect-error', code: 'EHOSTUNREACH' }])
  })
}
