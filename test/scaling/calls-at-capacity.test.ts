/** Real processes call each other through Waiter, whose capacity holds only one of them. */
import { startWaiter } from '@waiter/testkit'
import t from 'tap'

const waiter = await startWaiter({ args: ['--nodes', '1'], config: { scaling: { capacity: { mem: 300 } } } })
t.teardown(() => waiter.stop())

const SERVER = `require("http").createServer(async (request, response) => {
  const { NEXT, ROUTER } = process.env
  if (!NEXT || request.url !== "/call") return response.end("last")
  const answer = await fetch(ROUTER + "/call", { headers: { "x-waiter-token": NEXT } })
  response.end(NEXT + " " + await answer.text())
}).listen(process.env.PORT)`

t.test('a chain of three services is answered', async t => {
  const chain = ['front', 'middle', 'back']
  for (const [index, token] of chain.entries()) {
    const next = chain[index + 1]
    const env = { ROUTER: `http://127.0.0.1:${waiter.port}`, ...(next && { NEXT: next }) }
    const body = JSON.stringify({
      cmd: `exec ${process.execPath} -e '${SERVER}'`,
      version: '1',
      cpus: 0.1,
      mem: 256,
      env,
    })
    const headers = { 'content-type': 'application/json' }
    t.equal((await waiter.request({ method: 'POST', path: `/token?token=${token}`, headers, body })).status, 200)
  }
  const { text } = await waiter.request({ path: '/call', headers: { 'x-waiter-token': 'front' } })
  t.equal(text, 'middle back last')
})
