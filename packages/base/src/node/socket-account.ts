import { readFile } from 'node:fs/promises'
import { isIPv4, type Socket } from 'node:net'

/** The kernel may skip a row while others come and go. */
const ATTEMPTS = 3
const IPV6_GROUPS = 8

type Ends = Partial<Pick<Socket, 'remoteAddress' | 'remotePort' | 'localAddress' | 'localPort'>>

/** Returns the account that has the other end of a connection within this host, or undefined if it has closed that. */
export async function findAccount(socket: Ends): Promise<number | undefined> {
  const { remoteAddress, remotePort = 0, localAddress, localPort = 0 } = socket
  if (remoteAddress === undefined || localAddress === undefined) return undefined
  const ends = `${toPattern(remoteAddress, remotePort)} ${toPattern(localAddress, localPort)}`
  // A closed socket has the inode 0, and appears to be root's.
  const row = new RegExp(`: ${ends}(?: \\S+){4} +(\\d+) +\\d+ [1-9]`, 'i')
  for (let attempt = 0; attempt < ATTEMPTS; attempt++)
    for (const read of TABLES) {
      const uid = row.exec(await read())?.[1]
      if (uid !== undefined) return Number(uid)
    }
  return undefined
}

/** Matches one end of a connection in `/proc/net/tcp` or `tcp6`. The latter has IPv4 too, for Java and for servers on `::`. */
function toPattern(address: string, port: number): string {
  const toWords = (bytes: Buffer): string => bytes.swap32().toString('hex')
  const host = isIPv4(address)
    ? `(?:0{16}FFFF0000)?${toWords(Buffer.from(address.split('.').map(Number)))}`
    : toWords(Buffer.from(expandIPv6(address), 'hex'))
  return `${host}:${port.toString(16).padStart(4, '0')}`
}

function expandIPv6(address: string): string {
  // A URL writes all groups in hexadecimal.
  const { hostname } = new URL(`http://[${address.replace(/%.*/, '')}]`)
  const [before = [], after = []] = hostname
    .slice(1, -1)
    .split('::')
    .map(part => part.split(':'))
  const groups = [...before, ...new Array<string>(IPV6_GROUPS - before.length - after.length).fill(''), ...after]
  return groups.map(group => group.padStart(4, '0')).join('')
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
