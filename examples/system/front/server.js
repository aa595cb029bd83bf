const { API_URL, HOST, PORT } = process.env

require('node:http')
  .createServer(async (request, response) => {
    if (request.url !== '/') return response.writeHead(404).end()
    try {
      const answer = await fetch(`${API_URL}/stock/apples`)
      response.writeHead(answer.status).end(await answer.text())
    } catch {
      response.writeHead(502).end('The API has not answered.\n')
    }
  })
  .listen(PORT, HOST)
