import { silentLogger } from '@waiter/base'
import { createProxyServer } from '../../src/index.ts'
import { TEST_POLICY } from './harness.ts'

// A proxy for a process that may open few files: `few-files.ts BACKEND-PORT` prints its own port.
const port = Number(process.argv[2])
const server = createProxyServer({
  headerPolicy: TEST_POLICY,
  log: silentLogger,
  onExchange: exchange =>
    exchange.forward({
      host: '127.0.0.1',
      port,
      extraRequestHead: '',
      extraResponseHead: '',
      connectTimeoutMs: 5_000,
      responseTimeoutMs: 5_000,
      streamIdleTimeoutMs: 5_000,
      onOutcome: outcome => {
        if (outcome.kind === 'not-sent') exchange.respond({ status: 503, headers: [], body: outcome.code })
      },
    }),
})
console.log((await server.listen({ host: '127.0.0.1', port: 0 })).port)
