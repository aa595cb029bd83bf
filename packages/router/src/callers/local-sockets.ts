/** Finds the processes at the other end of local connections, through Linux's `/proc`. Unreadable files match nothing. */
import { open, readdir, readFile, readlink } from 'node:fs/promises'
import type { CallSuspect } from '@waiter/protocol'

const TABLE_ROWS_MAX = 400_000
const PROCESSES_MAX = 20_000
const FILES_MAX = 10_000
/** Matches the local port, the remote port and the inode of an established connection in `/proc/net/tcp` or `tcp6`. */
const ESTABLISHED_ROW = /^\s*\d+: \w+:(\w{4}) \w+:(\w{4}) 01(?:\s+\S+){5}\s+(\d+)/
const SERVICE_ID = /(?:^|\0)WAITER_SERVICE_ID=([^\0]*)/
const SOCKET_LINK = /^socket:\[(\d+)]$/
const HEXADECIMAL = 16

export interface Ports {
  readonly clientPort: number
  readonly routerPort: number
}

/** The inodes of the sockets with which processes of this machine are connected to the router. */
export interface LocalSockets<Connection> {
  readonly byConnection: ReadonlyMap<Connection, string>
  readonly all: ReadonlySet<string>
}

export async function findLocalSockets<Connection extends Ports>(
  connections: readonly Connection[],
): Promise<LocalSockets<Connection>> {
  const byClientPort = Map.groupBy(connections, ({ clientPort }) => clientPort)
  const routerPorts = new Set(connections.map(({ routerPort }) => routerPort))
  const sockets = { byConnection: new Map<Connection, string>(), all: new Set<string>() }
  for (const table of ['tcp', 'tcp6']) {
    await using file = await open(`/proc/net/${table}`).catch(() => undefined)
    if (file === undefined) continue
    let rows = 0
    for await (const row of file.readLines({ autoClose: false })) {
      if (++rows > TABLE_ROWS_MAX) break
      const [, local = '', remote = '', inode = ''] = ESTABLISHED_ROW.exec(row) ?? []
      const routerPort = Number.parseInt(remote, HEXADECIMAL)
      if (!routerPorts.has(routerPort)) continue
      sockets.all.add(inode)
      for (const connection of byClientPort.get(Number.parseInt(local, HEXADECIMAL)) ?? [])
        if (connection.routerPort === routerPort) sockets.byConnection.set(connection, inode)
    }
  }
  return sockets
}

/** Returns the suspects of which a process has one of the sockets open. */
export async function findOwners(
  { byConnection, all }: LocalSockets<unknown>,
  suspects: readonly CallSuspect[],
): Promise<ReadonlySet<CallSuspect>> {
  const owners = new Set<CallSuspect>()
  if (all.size === 0) return owners
  const queued = new Set(byConnection.values())
  const pids = (await listDirectory('/proc')).filter(name => /^\d+$/.test(name)).slice(-PROCESSES_MAX)
  for (const pid of pids.reverse()) {
    const suspect = await findSuspect(pid, suspects)
    if (suspect === undefined || owners.has(suspect)) continue
    if (await hasSocket(pid, suspect.matchesAnyConnection ? all : queued)) owners.add(suspect)
    if (owners.size === suspects.length) break
  }
  return owners
}

/** Identifies a process by its environment, or by its working directory if it has overwritten that, as nginx does. */
async function findSuspect(pid: string, suspects: readonly CallSuspect[]): Promise<CallSuspect | undefined> {
  const directory = await readlink(`/proc/${pid}/cwd`).catch(() => undefined)
  if (directory === undefined) return undefined
  const id = SERVICE_ID.exec(await readFile(`/proc/${pid}/environ`, 'latin1').catch(() => ''))?.[1]
  const isInside = (sandbox: string): boolean => `${directory}/`.startsWith(`${sandbox}/`)
  return suspects.find(({ serviceId, directories }) => serviceId === id || directories.some(isInside))
}

async function hasSocket(pid: string, inodes: ReadonlySet<string>): Promise<boolean> {
  for (const fd of (await listDirectory(`/proc/${pid}/fd`)).slice(0, FILES_MAX)) {
    const link = await readlink(`/proc/${pid}/fd/${fd}`).catch(() => '')
    if (inodes.has(SOCKET_LINK.exec(link)?.[1] ?? '')) return true
  }
  return false
}

function listDirectory(path: string): Promise<readonly string[]> {
  return readdir(path).catch(() => [])
}
