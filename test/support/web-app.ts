/** Makes a backend of the tests behave like the applications that people deploy, so that tests see what users see. */
import type { RequestListener, Server } from 'node:http'

/**
 * Creates a server that has only these paths, and so usually no `/status`. A path that ends with `*` is a prefix. Like a
 * framework, the server links to its own address, gives each visitor a cookie, and writes a log file beside its code.
 *
 * `webAppSource` copies this function, so it must use nothing else of this file.
 */
export function createWebApp(paths: readonly string[], answer: RequestListener): Server {
  const { appendFile } = process.getBuiltinModule('node:fs')
  // An import would also load Node's WebSocket client, which doubles the cost of a start.
  return process.getBuiltinModule('node:http').createServer((request, response) => {
    const { method, url = '', headers } = request
    const [path = ''] = url.split('?')
    if (!paths.some(one => (one.endsWith('*') ? path.startsWith(one.slice(0, -1)) : path === one)))
      return void response.writeHead(404).end('Not Found')
    appendFile('access.log', `${method} ${path}\n`, () => undefined)
    response.setHeader('link', `<${headers['x-forwarded-proto'] ?? 'http'}://${headers.host}/>; rel="home"`)
    if (!headers.cookie?.includes('visitor=')) response.setHeader('set-cookie', `visitor=${process.pid}; Path=/`)
    answer(request, response)
  })
}

/** Returns JavaScript that takes the place of `createServer` in an application's own file. It may begin a line. */
export function webAppSource(...paths: readonly string[]): string {
  return `void (${createWebApp}).bind(null, ${JSON.stringify(paths)})`
}
