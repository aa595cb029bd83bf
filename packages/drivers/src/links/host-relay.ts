import { type StdioOptions, spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { fileURLToPath } from 'node:url'
import type { SignedLink } from './relay.ts'
import { endUserOf, noteRelay } from './relay-notes.ts'

const PROGRAM = fileURLToPath(new URL('host-relay-main.ts', import.meta.url))
const NODE_FLAGS = ['--max-semi-space-size=1', '--v8-pool-size=1']

interface Listener {
  readonly _handle: { readonly fd: number }
}

/** The links of an instance or a task. Never log it, because it has their keys. */
export interface RelayPlan {
  readonly links: readonly SignedLink[]
  /** The directory in which this host's routers leave their URLs. */
  readonly directory: string
}

/** The first process of an instance or a task, and the account or the container's address that may use its links. */
export type RelayUser = { readonly pid: number } & ({ readonly uid: number } | { readonly address: string })

export type RelayOrders = RelayPlan & { readonly user: RelayUser; readonly note: string }

/** A relay that holds its connections until it knows whom it serves. */
export interface HostRelay {
  /** The URL of each link, by its variable. */
  readonly environment: Readonly<Record<string, string>>
  /** If the relay is killed later, this process kills the user too, so that a new one gets working links. */
  serve(user: RelayUser): void
  /** Ends the relay, unless it serves already. */
  cancel(): void
}

/**
 * Starts a relay. This process binds its ports, so that an instance can start at once and need not wait for the relay.
 *
 * @param address the address of this host at which the instance reaches it
 */
export async function openRelay(plan: RelayPlan, address = '127.0.0.1'): Promise<HostRelay> {
  const servers = plan.links.map(() => createServer(socket => socket.destroy()))
  try {
    await Promise.all(servers.map(server => listen(server, address)))
    const ports = servers.map(server => (server.address() as AddressInfo).port)
    // Node has no public way to pass on a server without a channel for messages.
    const descriptors = servers.map(server => (server as unknown as Listener)._handle.fd)
    const stdio: StdioOptions = ['pipe', 'ignore', 'ignore', ...descriptors]
    const child = spawn(process.execPath, [...NODE_FLAGS, PROGRAM], { stdio, detached: true, env: {}, cwd: '/' })
    if (child.pid === undefined) throw (await once(child, 'error'))[0]
    const input = child.stdin!.on('error', () => undefined)
    child.on('error', () => undefined).unref()
    return {
      environment: Object.fromEntries(
        plan.links.map(({ variable }, at) => [variable, `http://${address}:${ports[at]}`]),
      ),
      serve: user => {
        if (input.writableEnded) return
        const note = noteRelay(plan.directory, child.pid!, user.pid)
        input.end(JSON.stringify({ ...plan, user, note } satisfies RelayOrders))
        if (child.exitCode === null && child.signalCode === null) child.once('exit', () => endUserOf(note))
        else endUserOf(note)
      },
      cancel: () => void input.end(),
    }
  } finally {
    for (const server of servers) server.close()
  }
}

/** Podman gives the host its address in a network only when the first container starts there. */
async function listen(server: Server, host: string): Promise<void> {
  try {
    await once(server.listen({ host, port: 0, exclusive: true }), 'listening')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EADDRNOTAVAIL') throw error
    await once(server.listen({ host: '0.0.0.0', port: 0, exclusive: true }), 'listening')
  }
}
