import t from 'tap'
import { mockApi } from './support/mock-api.ts'

t.test('a deployment whose write is forbidden does not claim that it may go on', async t => {
  const command = await mockApi(t, ({ method, url = '' }, response) => {
    const call = `${method} ${url.split('?')[0]}`
    const answer = (status: number, body: object) => void response.writeHead(status).end(JSON.stringify(body))
    if (call === 'GET /waiter-auth') return void response.end('al')
    if (call === 'GET /token') return answer(200, { image: 'shop:1', version: '1' })
    if (call === 'POST /image-check') return answer(200, { kind: 'unchecked' })
    if (call.endsWith(' /token-deployments')) return answer(200, { ahead: [] })
    answer(call === 'POST /token' ? 403 : 404, {})
  })
  t.match(await command.runHere(['deploy', '--image', 'shop:2']), {
    code: 1,
    stderr: /\nThis deployment has not written shop\.\n$/,
  })
})
