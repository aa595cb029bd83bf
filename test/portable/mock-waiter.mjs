// As much of Waiter's API as `check-client.mjs` needs. Plain JavaScript, no dependencies.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'

export const KEY = 'key-of-ann'
const BLOCK_BYTES = 512

/** The mock has the token `shop`. Its tasks repeat their command and their input, and end with exit code 3. */
export async function startMockWaiter() {
  const uploads = []
  const task = { printed: [], ...Promise.withResolvers() }
  const refuse = (status, message) => [status, { 'waiter-error': { message } }]
  const routes = {
    'GET /waiter-auth': () => [200, 'ann'],
    'GET /token': (_, query) =>
      query.get('token') === 'shop' ? [200, { owner: 'ann', cmd: 'true' }] : refuse(404, 'There is no such token.'),
    'POST /token': () => refuse(400, 'The mock stores no tokens.'),
    'POST /token-deployments': () => [200, { ahead: [] }],
    'PUT /token-deployments': () => [200, { ahead: [] }],
    'PUT /releases': body => {
      uploads.push(listModes(gunzipSync(body)))
      return [201, {}]
    },
    'POST /tasks': () => [200, { id: 'one.host' }],
    'PUT /tasks': body => {
      task.printed.push(Buffer.from(`${JSON.parse(body).command}: `))
      return [200, { waiting: null }]
    },
    'POST /tasks/input': body => {
      const { at = 0, base64 = '', last } = JSON.parse(body).stdin ?? {}
      const bytes = Buffer.from(base64, 'base64')
      task.printed.push(bytes)
      if (last) task.resolve()
      return [200, { taken: at + bytes.length }]
    },
    'GET /tasks': async () => {
      await task.promise
      const output = [{ stream: 'stdout', base64: Buffer.concat(task.printed).toString('base64') }]
      return [200, { state: 'ended', waiting: null, output, next: 1, end: { cause: 'exited', 'exit-code': 3 } }]
    },
  }
  const server = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url, 'http://mock')
    // The second name of a path is an id.
    const route = routes[`${request.method} ${pathname.replace(/(?<=.)\/[^/]+/, '')}`]
    const body = await buffer(request)
    const [status, answer] =
      request.headers.authorization === `Bearer ${KEY}`
        ? ((await route?.(body, searchParams)) ?? refuse(404, 'The mock lacks this call.'))
        : refuse(401, 'Unauthorized')
    response.writeHead(status, { etag: '"1"' }).end(typeof answer === 'string' ? answer : JSON.stringify(answer))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    url: `http://127.0.0.1:${server.address().port}`,
    uploads,
    close: () => server.close().closeAllConnections(),
  }
}

/** Returns the mode of each entry of a tar archive with short names. */
function listModes(archive) {
  const modes = {}
  for (let at = 0; archive[at] > 0;) {
    const read = (from, to) => archive.toString('utf8', at + from, at + to).split('\0')[0]
    modes[read(0, 100)] = Number.parseInt(read(100, 108), 8).toString(8)
    at += BLOCK_BYTES * (1 + Math.ceil(Number.parseInt(read(124, 136), 8) / BLOCK_BYTES))
  }
  return modes
}
