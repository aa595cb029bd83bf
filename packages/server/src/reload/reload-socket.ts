/** Both ends of the supervisor's Unix socket. A client sends a release as JSON, and gets the result as JSON. */
import { once } from 'node:events'
import { mkdirSync, rmSync } from 'node:fs'
import { connect, createServer, type Socket } from 'node:net'
import { dirname, join } from 'node:path'
import { WaiterError } from '@waiter/base'
import { type Release, THIS_RELEASE } from './protocol.ts'

/** The size limit of a message, which holds two paths or a list of configuration errors. */
const MESSAGE_CHARS_MAX = 64 * 1024
const CLIENTS_MAX = 8
/** The timeout for reading a request. Clients send it immediately after connecting. */
const REQUEST_MS_MAX = 30_000
/** The maximum length of a Unix socket path on Linux. */
export const PATH_BYTES_MAX = 107

/**
 * Listens on the reload socket. The data directory must be locked. If the socket cannot be created, Waiter runs without
 * it.
 */
export async function listenForReloads(dataDirectory: string, reload: (to: Release) => Promise<void>): Promise<void> {
  const answer = async (socket: Socket): Promise<void> => {
    try {
      socket.setTimeout(REQUEST_MS_MAX, () => socket.destroy())
      const release: Release = JSON.parse(await readMessage(socket))
      socket.setTimeout(0)
      await reload(release)
      socket.end('{}')
    } catch (error) {
      socket.end(JSON.stringify({ problem: (error as Error).message }))
    }
  }
  try {
    const path = socketPathOf(dataDirectory)
    rmSync(dirname(path), { recursive: true, force: true })
    // Only Waiter's user and root may connect to the socket, because a reload request names the program that the
    // supervisor then runs.
    mkdirSync(dirname(path), { mode: 0o700 })
    const server = createServer({ allowHalfOpen: true }, socket => void answer(socket))
    server.maxConnections = CLIENTS_MAX
    await once(server.listen(path), 'listening')
  } catch (error) {
    process.stderr.write(`waiter: reloads will not work: ${(error as Error).message}\n`)
  }
}

/**
 * Implements `waiter reload`: replaces the Waiter running on this data directory with the current release. Resolves
 * when the old processes have exited. The supervisor enforces a timeout on each step.
 *
 * @throws WaiterError WTR_RELOAD
 */
export async function requestReload(dataDirectory: string): Promise<void> {
  let problem: string | undefined
  try {
    const answer = await readMessage(connect(socketPathOf(dataDirectory)).end(JSON.stringify(THIS_RELEASE)))
    problem = answer === '' ? 'Waiter ended during the reload: see its log' : JSON.parse(answer).problem
  } catch (error) {
    problem = `${(error as Error).message}. Check --data-dir, and that waiter supervise runs there as your user`
  }
  if (problem !== undefined) throw new WaiterError(`cannot reload: ${problem}`, { code: 'WTR_RELOAD' })
}

function socketPathOf(dataDirectory: string): string {
  const path = join(dataDirectory, 'run', 'reload')
  if (Buffer.byteLength(path) <= PATH_BYTES_MAX) return path
  throw new Error(`${path} is too long for a socket: choose a shorter --data-dir`)
}

function readMessage(socket: Socket): Promise<string> {
  return new Promise((resolve, reject) => {
    let text = ''
    socket.setEncoding('utf8').on('data', piece => {
      text += piece
      if (text.length > MESSAGE_CHARS_MAX) socket.destroy(new Error('the message is too long'))
    })
    socket.on('error', reject).once('end', () => resolve(text))
  })
}
