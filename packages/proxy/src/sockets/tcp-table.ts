import { open } from 'node:fs/promises'

/** The read limit for `/proc/net/tcp`. A line has 150 to 180 bytes, so this covers about 400,000 sockets. */
const TABLE_BYTES_MAX = 64 * 1024 * 1024
/** The size of the buffer for reading `/proc/net/tcp`. The kernel returns only about one page per read. */
const READ_BYTES = 16 * 1024

/**
 * Matches an established (01) or half-closed (08) connection whose retransmission (01) or window probe (04) timer runs.
 * The columns are `st tx_queue:rx_queue tr:tm->when retrnsmt uid timeout inode`; `timeout` counts unanswered probes.
 */
const WAITING_ROW = / 0[18] ([0-9A-F]{8}):[0-9A-F]{8} 0[14]:[0-9A-F]+ ([0-9A-F]{8}) +\d+ +(\d+) (\d+) /g

/** A connection whose peer has not answered the latest retransmission or window probe. */
export interface Unacknowledged {
  /** Bytes that are unsent or unacknowledged. */
  readonly queuedBytes: number
  /** Retransmissions or window probes since the peer last acknowledged something. */
  readonly attempts: number
}

/** The connections with unacknowledged data, keyed by socket inode. */
export type UnacknowledgedSockets = ReadonlyMap<number, Unacknowledged>

/** Finds the unacknowledged connections in whole lines of `/proc/net/tcp` or `/proc/net/tcp6`. */
export function parseTcpTable(text: string): UnacknowledgedSockets {
  const found = new Map<number, Unacknowledged>()
  for (const [, queued = '', retransmissions = '', probes, inode] of text.matchAll(WAITING_ROW)) {
    const attempts = Math.max(Number.parseInt(retransmissions, 16), Number(probes))
    if (attempts > 0) found.set(Number(inode), { queuedBytes: Number.parseInt(queued, 16), attempts })
  }
  return found
}

/**
 * Reads one of Linux's TCP tables in pieces, off the event loop.
 *
 * @throws if the table cannot be read, as on other systems
 */
export async function readTcpTable(name: 'tcp' | 'tcp6'): Promise<UnacknowledgedSockets> {
  const found = new Map<number, Unacknowledged>()
  const buffer = Buffer.allocUnsafe(READ_BYTES)
  const file = await open(`/proc/net/${name}`)
  try {
    let rest = ''
    for (let total = 0; total < TABLE_BYTES_MAX;) {
      const { bytesRead } = await file.read(buffer, 0, READ_BYTES, null)
      if (bytesRead === 0) break
      total += bytesRead
      const text = rest + buffer.toString('latin1', 0, bytesRead)
      const end = text.lastIndexOf('\n') + 1
      for (const [inode, row] of parseTcpTable(text.slice(0, end))) found.set(inode, row)
      rest = text.slice(end)
    }
    return found
  } finally {
    await file.close()
  }
}
