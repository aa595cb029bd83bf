/** A Socket.IO server that allows only long polling. It counts the calls of each session. */
import { createServer } from 'node:http'
import { Server } from 'socket.io'

const port = Number(process.env.PORT)
const server = createServer((_request, response) => response.end())
new Server(server, { transports: ['polling'] }).on('connection', socket => {
  let count = 0
  socket.on('count', answer => answer({ port, version: process.env.VERSION, count: ++count }))
})
server.listen(port, process.env.HOST)
