import t, { type Test } from 'tap'
import { mockApi } from './support/mock-api.ts'

/**
 * Deploys an image to a router of 0.3.0, whose token changes during the pull. The router refuses the write, which ends
 * the command.
 */
async function deployDuring(t: Test, memberRelease: string, change: object) {
  let stored: object = { image: 'shop:1', version: '1', 'last-update-user': 'bob' }
  const calls: string[] = []
  const command = await mockApi(t, ({ method, url = '' }, response) => {
    const call = `${method} ${url.split('?')[0]}`
    const answer = (status: number, body: object) => void response.writeHead(status).end(JSON.stringify(body))
    calls.push(call)
    if (call === 'GET /waiter-auth') return void response.end('al')
    if (call === 'GET /cluster/members') return answer(200, { members: [{ node: 'node-1', release: memberRelease }] })
    if (call === 'GET /token') return answer(200, stored)
    if (call !== 'POST /image-check') return answer(call === 'POST /token' ? 403 : 404, {})
    stored = { ...stored, ...change }
    answer(200, { kind: 'unchecked' })
  })
  const { code, stderr } = await command.runHere(['deploy', '--image', 'shop:2'])
  return { code, stderr, writes: calls.includes('POST /token'), begins: calls.includes('POST /token-deployments') }
}

for (const release of ['0.3.0', '0.4.0'])
  t.test(`without a queue, a deployment keeps code that was written meanwhile (members of ${release})`, async t => {
    t.match(await deployDuring(t, release, { mem: 64 }), { writes: true, begins: release === '0.4.0' })
    t.match(await deployDuring(t, release, { image: 'shop:3', version: '3' }), {
      code: 1,
      writes: false,
      stderr: /out of date\. Meanwhile, the token has got version 3, and was last written by bob/,
    })
  })

t.test('a deployment whose write is forbidden does not claim that it may go on', async t => {
  t.match(await deployDuring(t, '0.4.0', {}), { code: 1, stderr: /\nThis deployment has not written shop\.\n$/ })
})
