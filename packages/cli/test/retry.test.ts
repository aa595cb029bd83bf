import t from 'tap'
import { mockApi } from './support/mock-api.ts'

t.test('waiter retry --release-step changes nothing in a cluster that would ignore the option', async t => {
  let isRetried = false
  const command = await mockApi(t, (request, response) => {
    isRetried ||= request.method === 'POST'
    response.setHeader('etag', 'E-1').end(JSON.stringify({ members: [{ node: 'a-1', release: '0.4.0' }] }))
  })
  t.match(await command.runHere(['retry', 'shop', '--release-step']), { code: 1, stderr: /a-1 runs Waiter 0\.4\.0/ })
  t.notOk(isRetried)
})
