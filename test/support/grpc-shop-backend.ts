/**
 * A gRPC server with the standard health service: `node grpc-shop-backend.ts NAME READY_FILE`. It is loading until the
 * file exists. With the name `bad`, and after the message `break`, its handler throws. `grpc_shop.py` does the same.
 */
import { existsSync } from 'node:fs'
import { type handleUnaryCall, Server, ServerCredentials, status } from '@grpc/grpc-js'

const [name = '', readyFile = ''] = process.argv.slice(2)
let isBroken = name === 'bad'

const server = new Server()
const asIs = (bytes: Buffer): Buffer => bytes
const add = (path: string, handle: handleUnaryCall<Buffer, Buffer>) =>
  server.register(path, handle, asIs, asIs, 'unary')

add('/grpc.health.v1.Health/Check', (_call, reply) => reply(null, Buffer.from([8, existsSync(readyFile) ? 1 : 2])))
add('/shop.Shop/Work', ({ request }, reply) => {
  if (!existsSync(readyFile)) return reply({ code: status.UNAVAILABLE })
  if (isBroken) throw new Error('a bug')
  if (String(request) === 'missing') return reply({ code: status.NOT_FOUND })
  isBroken = String(request) === 'break'
  reply(null, Buffer.from(`${name} ${process.pid}`))
})
server.bindAsync(`${process.env.HOST}:${process.env.PORT}`, ServerCredentials.createInsecure(), error => {
  if (error) throw error
})
