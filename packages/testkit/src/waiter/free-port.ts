import { once } from 'node:events'
import { createServer } from 'node:net'
import { type ClaimedPorts, claimPorts } from './claim-ports.ts'

let claim: Promise<ClaimedPorts> | undefined
let given = 0

/**
 * Returns a free port of 127.0.0.1 for a program that cannot choose one itself. The port is below Linux's ephemeral
 * range and within this process's slice, so nothing takes it before the program listens.
 */
export async function freePort(): Promise<number> {
  claim ??= claimPorts()
  const { first, last } = await claim
  const count = last - first + 1
  for (let tries = 0; tries < count; tries++) {
    const port = first + (given++ % count)
    if (await isFree(port)) return port
  }
  throw new Error(`all ports from ${first} to ${last} are in use`)
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer()
  try {
    server.listen(port, '127.0.0.1')
    await once(server, 'listening')
  } catch {
    return false
  }
  server.close()
  await once(server, 'close')
  return true
}
