import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Test } from 'tap'
import { type CommandLine, createCommandLine } from './command-line.ts'

/** Returns a command line whose calls the listener answers, until the test ends. */
export async function mockApi(t: Test, listener: RequestListener): Promise<CommandLine> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const command = createCommandLine(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  t.teardown(() => {
    server.close().closeAllConnections()
    command.remove()
  })
  return command
}
