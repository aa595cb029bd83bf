// The same as fast-kitchen.pl where there is no Perl or no Linux. CommonJS and JavaScript on purpose: it starts
// twice as fast as a typed module. Usage: node fast-kitchen.cjs PORT [web-app]
const HEAD_BYTES_MAX = 65536
const isWebApp = process.argv[3] !== undefined

/** Returns the status, and the headers that a framework would add. */
function startAsWebApp(head) {
  const line = /^\S+ \/(?=[? ])/.exec(head)
  if (line === null) return '404 Not Found\r\n'
  require('node:fs').appendFile('access.log', `${line}\n`, () => undefined)
  const cookie = /^cookie:.*visitor=/im.test(head) ? '' : `set-cookie: visitor=${process.pid}; Path=/\r\n`
  return `200 OK\r\nlink: <http://${/^host:\s*(\S*)/im.exec(head)?.[1]}/>; rel="home"\r\n${cookie}`
}

const server = require('node:net').createServer({ noDelay: true }, socket => {
  let held = ''
  let owedBytes = 0
  socket.setEncoding('latin1')
  socket.on('error', () => socket.destroy())
  socket.on('data', chunk => {
    held += chunk
    for (;;) {
      const eaten = Math.min(held.length, owedBytes)
      held = held.slice(eaten)
      owedBytes -= eaten
      const end = held.indexOf('\r\n\r\n')
      if (owedBytes > 0 || end < 0) break
      const head = held.slice(0, end + 2)
      held = held.slice(end + 4)
      owedBytes = Number(/^content-length:\s*(\d+)/im.exec(head)?.[1] ?? 0)
      const isLast = /^connection:\s*close|^transfer-encoding:|^\S+ \S+ HTTP\/1\.0/im.test(head)
      const body = head.startsWith('HEAD ') ? '' : 'Hello World'
      const connection = isLast ? 'connection: close\r\n' : ''
      const start = isWebApp ? startAsWebApp(head) : '200 OK\r\n'
      socket.write(`HTTP/1.1 ${start}content-type: text/plain\r\ncontent-length: 11\r\n${connection}\r\n${body}`)
      if (isLast) return socket.end()
    }
    if (held.length > HEAD_BYTES_MAX) socket.destroy()
  })
})
server.listen(Number(process.argv[2]))
