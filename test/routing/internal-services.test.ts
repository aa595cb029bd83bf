import { connect } from 'node:http2'
import { text } from 'node:stream/consumers'
import { fastKitchenCommand, request, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'

t.setTimeout(120_000)
const waiter = await startWaiter({ workers: 2, config: { 'public-port': 0 } })
const publicUrl = waiter.nodes[0]?.public ?? ''
const commandLine = createCommandLine(publicUrl)
t.teardown(async () => {
  commandLine.remove()
  await waiter.stop()
})

async function askByHttp2(port: number, authority: string): Promise<unknown> {
  const session = connect(`http://127.0.0.1:${port}`)
  const stream = session.request({ ':authority': authority, ':path': '/' })
  const status = new Promise(resolve => stream.once('response', headers => resolve(headers[':status'])))
  await text(stream).finally(() => session.close())
  return await status
}

t.test('an internal service is deployed through the public port, and answers only on the first one', async t => {
  const token = { token: 'ledger', cmd: fastKitchenCommand(), cpus: 0.1, mem: 128, version: '1', internal: true }
  t.match(await commandLine.runHere(['apply', '-f', '-', '--wait'], { stdin: JSON.stringify(token) }), { code: 0 })
  t.match(await commandLine.runHere(['ping', 'ledger']), { code: 0 })
  t.equal(
    (await commandLine.runHere(['open', 'ledger', '--print'])).stdout,
    `http://ledger.localhost:${waiter.port}/\n`,
  )
  const ports = [
    [waiter.port, 200],
    [Number(new URL(publicUrl).port), 404],
  ] as const
  for (const [port, status] of ports) {
    // The kernel spreads these connections over both router processes.
    const answers = await Promise.all(
      Array.from({ length: 12 }, () => request({ port, headers: { host: 'ledger.localhost' } })),
    )
    t.strictSame([...new Set(answers.map(answer => answer.status))], [status])
    t.equal(await askByHttp2(port, 'ledger.localhost'), status, 'HTTP/2')
    t.equal((await request({ port, headers: { 'x-waiter-token': 'ledger' } })).status, 404)
  }
})
