import { readdirSync, readlinkSync, readSync } from 'node:fs'
import { attempt } from '@waiter/base'
import { openFile } from '@waiter/base/node'

/** The limit on open files inspected across all processes. Inspecting this many takes about 3 ms. */
const FILES_MAX = 1024
/** The limit on bytes read from a socket table, for machines with very many listeners. */
const TABLE_BYTES_MAX = 256 * 1024
/** The limit on open files of one process that are searched for the sockets of a fixed port. */
const SEARCHED_FILES_MAX = 65_536
const TABLE_CHUNK_BYTES = 16 * 1024
const SOCKET_LINK = /^socket:\[(\d+)\]$/
/** `TCP_LISTEN` in the column `st`. */
const LISTEN = '0A'
/** Matches 127.0.0.0/8, also mapped to IPv6, and ::1, as a little-endian machine writes them. */
const LOOPBACK = /^(?:(?:0{16}FFFF0000)?[\dA-F]{6}7F|0{24}01000000)$/
/** Matches if the last line describes a listening socket, in which case more may follow. */
const LISTENING_LAST = /: \S+ \S+ 0A [^\n]*\n$/

/** Returns the TCP ports on which these processes listen, ascending. It reads much of `/proc`, so call it rarely. */
export function findListeningPorts(pids: Iterable<number>): readonly number[] {
  const ports = new Set<number>()
  let files = 0
  let portBySocket: ReadonlyMap<string, number> | undefined
  for (const pid of pids) {
    for (const [, link] of readLinks(`/proc/${pid}/fd`, FILES_MAX - files)) {
      files += 1
      const socket = SOCKET_LINK.exec(link)?.[1]
      if (socket === undefined) continue
      // Read the process's own tables, because it may be in another network namespace.
      portBySocket ??= new Map([...readTable(`/proc/${pid}/net/tcp`), ...readTable(`/proc/${pid}/net/tcp6`)])
      const port = portBySocket.get(socket)
      if (port !== undefined) ports.add(port)
    }
  }
  return [...ports].sort((a, b) => a - b)
}

/** A listening TCP socket. `address` is in the hexadecimal form of `/proc/net/tcp`. */
export interface Listener {
  readonly address: string
  readonly port: number
  readonly isLoopback: boolean
}

/** Lists all TCP listeners in the network namespace of a process. Unlike its open files, any user may read these. */
export function readListeners(pid: number): readonly Listener[] {
  return ['tcp', 'tcp6'].flatMap(table => parseTable(readHead(`/proc/${pid}/net/${table}`)))
}

/** Returns the inodes of the sockets that listen on a port of this host, at any address. */
export function listSocketsOn(port: number): readonly string[] {
  const all = [...readTable('/proc/self/net/tcp'), ...readTable('/proc/self/net/tcp6')]
  return all.flatMap(([inode, listened]) => (listened === port ? inode : []))
}

/** Returns a path in `/proc` for each of these sockets that one of the processes has open. */
export function findSocketFiles(pids: readonly number[], inodes: readonly string[]): ReadonlyMap<string, string> {
  const files = new Map<string, string>()
  for (const pid of pids) {
    for (const [path, link] of readLinks(`/proc/${pid}/fd`, SEARCHED_FILES_MAX)) {
      const inode = SOCKET_LINK.exec(link)?.[1]
      if (inode !== undefined && inodes.includes(inode)) files.set(inode, path)
      if (files.size === inodes.length) return files
    }
  }
  return files
}

/** Whether a path from `findSocketFiles` still leads to its socket. */
export function isSocketFile(path: string, inode: string): boolean {
  return attempt(() => readlinkSync(path)) === `socket:[${inode}]`
}

function readTable(path: string): ReadonlyMap<string, number> {
  return parseListeners(readHead(path))
}

/**
 * Parses `/proc/net/tcp` or `tcp6` into a map from the inode of each listening socket to its port. Linux lists
 * listening sockets first, so parsing stops at the first line with another state.
 */
export function parseListeners(text: string): ReadonlyMap<string, number> {
  return new Map(parseTable(text).map(({ inode, port }) => [inode, port]))
}

function parseTable(text: string): readonly (Listener & { readonly inode: string })[] {
  const listeners = []
  for (const line of text.split('\n').slice(1)) {
    const [, local, , state, , , , , , inode] = line.trim().split(/\s+/)
    if (local === undefined || inode === undefined || state !== LISTEN) break
    const [address = '', port = ''] = local.split(':')
    listeners.push({ inode, address, port: Number.parseInt(port, 16), isLoopback: LOOPBACK.test(address) })
  }
  return listeners
}

/** Yields the paths and targets of the symlinks in a directory. Links that vanish or are unreadable are skipped. */
function* readLinks(folder: string, max: number): Generator<readonly [path: string, target: string]> {
  const names = attempt(() => readdirSync(folder)) ?? []
  for (const name of names.slice(0, max)) {
    // The descriptor may have been closed in the meantime.
    const target = attempt(() => readlinkSync(`${folder}/${name}`))
    if (target !== undefined) yield [`${folder}/${name}`, target]
  }
}

/** Reads only the start of the table, which has the listening sockets. A busy machine has 100,000 other entries. */
function readHead(path: string): string {
  const chunk = Buffer.allocUnsafe(TABLE_CHUNK_BYTES)
  let text = ''
  try {
    using file = openFile(path)
    // The kernel returns only complete lines.
    while (text.length < TABLE_BYTES_MAX && (text === '' || LISTENING_LAST.test(text))) {
      const bytes = readSync(file.fd, chunk, 0, chunk.length, null)
      if (bytes === 0) break
      text += chunk.toString('latin1', 0, bytes)
    }
  } catch {
    // The table does not exist, because the kernel has no IPv6 or the process has exited.
  }
  return text
}
