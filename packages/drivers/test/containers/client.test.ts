import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { EngineClient } from '../../src/containers/api/engine-client.ts'
import { negotiateVersion } from '../../src/containers/api/engine-version.ts'

t.test('the version of the API is one that the engine accepts', async t => {
  const choose = (ApiVersion: string, MinAPIVersion = '1.12') => negotiateVersion({ ApiVersion, MinAPIVersion })?.api
  t.strictSame(
    [choose('1.40'), choose('1.41'), choose('1.52', '1.44'), choose('1.60', '1.50'), choose('')],
    [undefined, '1.41', '1.44', '1.50', undefined],
  )
})

t.test("the client tells a refusal, in the engine's words, from an engine that hangs or is gone", async t => {
  const folder = mkdtempSync(join(tmpdir(), 'waiter-engine-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  const client = new EngineClient(join(folder, 'socket'))
  const get = (path: string, timeoutMs = 30_000) => client.json({ method: 'GET', path, timeoutMs })
  await t.rejects(get('/x'), { code: 'WTR_PLATFORM_UNREACHABLE', message: /socket does not exist/ })
  const server = createServer(({ url }, response) => {
    // Like some answers of Podman, these have no content-type.
    response.writeHead(url === '/v1.41/missing' ? 404 : 200)
    if (url === '/v1.41/stalls') response.write('{')
    else if (url !== '/v1.41/hangs') response.end(JSON.stringify({ ApiVersion: '1.41', message: url }))
  }).listen(client.socket)
  t.teardown(() => void server.close())
  await once(server, 'listening')
  const query = { a: undefined, filters: { b: ['c'] } }
  const { message } = await client.json<{ message: string }>({ method: 'GET', path: '/x', query })
  t.equal(decodeURIComponent(message), '/v1.41/x?filters={"b":["c"]}')
  await t.rejects(get('/missing'), { code: 'WTR_ENGINE_REFUSED', httpStatus: 404, reason: '/v1.41/missing' })
  for (const path of ['/hangs', '/stalls']) await t.rejects(get(path, 20), { httpStatus: 0, message: /did not answer/ })
})
