/** Answers with the request that it got and its own environment, as JSON. `/teapot` gets 418, and `/close` no answer. */
const { createServer } = process.getBuiltinModule('node:http')

console.log('The echo backend starts.')
createServer((request, response) => {
  const { method, url, headers } = request
  if (url === '/close') return void request.socket.destroy()
  response.writeHead(url === '/teapot' ? 418 : 200, { 'content-type': 'application/json', 'x-from-backend': 'yes' })
  response.end(JSON.stringify({ method, url, headers, env: process.env }))
}).listen(Number(process.env['PORT0']))
