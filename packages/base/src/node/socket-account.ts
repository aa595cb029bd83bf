import { open } from 'node:fs/promises'
import { isIPv4, type Socket } from 'node:net'

/** The kernel may skip a row while others come and go. */
const ATTEMPTS = 3
const IPV6_GROUPS = 8
/** The kernel returns about one page for each read. */
const READ_BYTES = 16 * 1024

type Ends = Partial<Pick<Socket, 'remoteAddress' | 'remotePort' | 'localAddress' | 'localPort'>>

/** Returns the account that has the other end of a connection within this host, or undefined if it has closed that. */
export async function findAccount(socket: Ends): Promise<number | undefined> {
  const { remoteAddress, remotePort = 0, localAddress, localPort = 0 } = socket
  if (remoteAddress === undefined || localAddress === undefined) return undefined
  const ends = `${toPattern(remoteAddress, remotePort)} ${toPattern(localAddress, localPort)}`
  // A closed socket has the inode 0, and appears to be root's.
  const row = new RegExp(`: ${ends}(?: \\S+){4} +(\\d+) +\\d+ [1-9]`, 'i')
  for (let attempt = 0; attempt < ATTEMPTS; attempt++)
    for (const search of TABLES) {
      const uid = await search(row)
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
function shareReadings(path: string): (row: RegExp) => Promise<string | undefined> {
  let running: Promise<unknown> = Promise.resolve()
  let next: { readonly rows: RegExp[]; readonly found: Promise<Map<RegExp, string>> } | undefined
  return async row => {
    if (next === undefined) {
      const rows: RegExp[] = []
      const found = running.then(() => {
        next = undefined
        return findRows(path, rows).catch(() => new Map<RegExp, string>())
      })
      next = { rows, found }
      running = found
    }
    next.rows.push(row)
    return (await next.found).get(row)
  }
}

/** Returns the first group of each pattern that matches. The kernel renders the table as it is read, so this stops early. */
async function findRows(path: string, rows: readonly RegExp[]): Promise<Map<RegExp, string>> {
  const found = new Map<RegExp, string>()
  const buffer = Buffer.allocUnsafe(READ_BYTES)
  await using file = await open(path)
  for (let rest = ''; found.size < rows.length;) {
    const { bytesRead } = await file.read(buffer, 0, READ_BYTES, null)
    if (bytesRead === 0) break
    const text = rest + buffer.toString('latin1', 0, bytesRead)
    for (const row of rows) {
      const uid = row.exec(text)?.[1]
      if (uid !== undefined) found.set(row, uid)
    }
    rest = text.slice(text.lastIndexOf('\n') + 1)
  }
  return found
}

const TABLES = ['/proc/net/tcp', '/proc/net/tcp6'].map(shareReadings)
