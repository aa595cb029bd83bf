import type { StartedWaiter } from '@waiter/testkit'
import { webAppSource } from './web-app.ts'

export const scriptOf = (name: string): string => `/assets/${name}-0a1b2c3d.js`
const SCRIPTS = ['tagged', 'untagged', 'latest', 'trial'].map(scriptOf)

/** Answers with its `NAME` and the host that it got. `/away` redirects to that host, `/job` is asynchronous, and `/stream` never ends. It has only its own script. */
const SERVER = `${webAppSource('/', '/away', '/job', '/jobs/1', '/stream', ...SCRIPTS)}(({ url, headers: { host } }, response) => {
  if (url.startsWith('/assets/')) response.setHeader('content-type', 'text/javascript')
  if (url.startsWith('/assets/') && !url.includes('/' + process.env.NAME + '-')) response.statusCode = 404
  if (url === '/away') response.writeHead(302, { location: 'http://' + host + '/there' })
  if (url === '/job') response.writeHead(202, { location: '/jobs/1' })
  response[url === '/stream' ? 'write' : 'end'](process.env.NAME + ' ' + host)
}).on('upgrade', ({ headers }, socket) => {
  const key = headers['sec-websocket-key'] + '258EAFA5-E914-47DA-95CA-C5AB0DC85B11'
  const accept = 'sec-websocket-accept: ' + require('crypto').hash('sha1', key, 'base64')
  socket.on('error', () => {}).write(['HTTP/1.1 101 OK', 'connection: upgrade', 'upgrade: websocket', accept, '', ''].join('\\r\\n'))
}).listen(process.env.PORT)`

/** Writes a token and its tags through the API. Each name of a version is also its answer. */
export function manageToken(waiter: StartedWaiter, token: string, common: object = {}) {
  const call = async (method: string, path: string, body?: object) => {
    const { status, text } = await waiter.request({ method, path, ...(body && { body: JSON.stringify(body) }) })
    if (status !== 200) throw new Error(`${method} ${path} got ${status}: ${text}`)
    return JSON.parse(text)
  }
  const describe = (name: string, more: object = {}) => ({
    cmd: `exec ${process.execPath} -e "$SERVER"`,
    cpus: 0.1,
    mem: 128,
    version: name,
    env: { NAME: name, SERVER },
    ...common,
    ...more,
  })
  return {
    describe,
    write: (name: string, more?: object) => call('POST', `/token?token=${token}`, describe(name, more)),
    tag: (tag: string, body: object = {}) => call('PUT', `/token-tags?token=${token}&tag=${tag}`, body),
    untag: (tag: string) => call('DELETE', `/token-tags?token=${token}&tag=${tag}`),
    history: () => call('GET', `/token-versions?token=${token}`),
    call,
  }
}
