import t from 'tap'
import { Judgement } from '../../benchmarks/differential/mutations/judgement.ts'
import { renderMutationResult } from '../../benchmarks/differential/mutations/report.ts'
import { runMutations } from '../../benchmarks/differential/mutations/run.ts'
import { missing } from '../support/programs.ts'

/** As many as a few seconds allow; `npm run bench -- differential --mutations` takes any number. */
const COUNT = 600
const SEED = 20_261_223

t.test('other HTTP parsers', { skip: missing('haproxy', 'nginx') }, async t => {
  t.test("Node, nginx and HAProxy parse Waiter's forwarded mutations into the same messages", async t => {
    const result = await runMutations({ seed: SEED, first: 0, count: COUNT })
    t.strictSame(result.failures, [])
    t.ok(result.requests > COUNT / 4 && result.responses > COUNT / 4, renderMutationResult(result, SEED))
  })

  t.test('the parsers detect ambiguous messages', async t => {
    const judgement = await Judgement.start()
    t.teardown(() => judgement.stop())
    const get = 'GET / HTTP/1.1\r\nHost: a'
    const ok = 'HTTP/1.1 200 OK\r\nContent-Length: 5'
    const request = (bytes: string) => ({ bytes, isCut: false })
    const response = (bytes: string) => ({ method: 'GET', bytes, end: 'open' as const })
    const requests = [
      request(`${get}\nContent-Length: 5\r\n\r\nhello`),
      request(`${get}\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n`),
      request(`${get}\r\nContent-Length: 3\r\nContent-Length: 5\r\n\r\nhello`),
    ]
    const responses = [
      response(`${ok}\r\n\r\nhello, you`),
      response(`${ok}\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\nhello`),
      response(`${ok}\r\nContent-Length: 3\r\n\r\nhello`),
    ]
    const noticed = new Set((await judgement.judge(requests, responses)).map(({ subject }) => subject))
    for (const subject of [...requests, ...responses]) t.ok(noticed.has(subject), JSON.stringify(subject.bytes))
    t.strictSame(await judgement.judge([request(`${get}\r\n\r\n`)], [response(`${ok}\r\n\r\nhello`)]), [])
  })
})
