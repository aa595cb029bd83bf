import { readFile } from 'node:fs/promises'

/** The kernel may skip a row while others come and go. */
const ATTEMPTS = 3

/** The two ends of a connection within 127.0.0.1. */
export interface LoopbackPorts {
  readonly clientPort: number
  readonly serverPort: number
}

/** Returns the account whose process has opened a connection, or undefined if that process has closed it. */
export async function findAccount(ports: LoopbackPorts): Promise<number | undefined> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++)
    for (const read of TABLES) {
      const uid = findInTable(await read(), ports)
      if (uid !== undefined) return uid
    }
  return undefined
}

/** @param table the text of `/proc/net/tcp` or `tcp6`, in which Java has its connections to IPv4 addresses */
function findInTable(table: string, { clientPort, serverPort }: LoopbackPorts): number | undefined {
  const end = (port: number): string => `(?:0{16}FFFF0000)?0100007F:${port.toString(16).padStart(4, '0')}`
  // A closed socket has the inode 0, and appears to be root's.
  const row = new RegExp(`: ${end(clientPort)} ${end(serverPort)}(?: \\S+){4} +(\\d+) +\\d+ [1-9]`, 'i').exec(table)
  return row === null ? undefined : Number(row[1])
}

/** Reading a table is costly, so all connections that arrive during one reading share the next. */
function shareReadings(path: string): () => Promise<string> {
  let running: Promise<unknown> = Promise.resolve()
  let next: Promise<string> | undefined
  return () => {
    next ??= running.then(() => {
      next = undefined
      const reading = readFile(path, 'latin1').catch(() => '')
      running = reading.then(() => undefined)
      return reading
    })
    return next
  }
}

const TABLES = ['/proc/net/tcp', '/proc/net/tcp6'].map(shareReadings)
