import { accessSync, constants, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { WaiterError } from '@waiter/base'

/** The facts from which the socket of a container engine is found. */
export interface SocketFacts {
  readonly environment: Readonly<Record<string, string | undefined>>
  look(path: string): 'usable' | 'forbidden' | 'missing'
}

const ROOT_SOCKETS = ['/var/run/docker.sock', '/run/podman/podman.sock']
/** The sockets of rootless engines, below `$XDG_RUNTIME_DIR`. */
const ROOTLESS_SOCKETS = ['podman/podman.sock', 'docker.sock']

/**
 * Finds the socket for `--containers` without a value. `DOCKER_HOST` and `CONTAINER_HOST` decide if they are set.
 * Otherwise a rootless engine is preferred, because its socket does not give root.
 *
 * @throws WaiterError WTR_USAGE with advice
 */
export function findEngineSocket(
  { environment, look }: SocketFacts = { environment: process.env, look: lookAt },
): string {
  const named = environment['DOCKER_HOST'] || environment['CONTAINER_HOST']
  if (named && !named.startsWith('unix://'))
    throw usage('DOCKER_HOST or CONTAINER_HOST names no Unix socket. Name the socket: --containers PATH')
  const runtime = environment['XDG_RUNTIME_DIR']
  const usual = [...(runtime ? ROOTLESS_SOCKETS.map(name => resolve(runtime, name)) : []), ...ROOT_SOCKETS]
  const paths = named ? [named.slice('unix://'.length)] : usual
  const usable = paths.find(path => look(path) === 'usable')
  if (usable !== undefined) return usable
  const forbidden = paths.find(path => look(path) === 'forbidden')
  throw usage(
    forbidden === undefined
      ? `--containers found no engine at ${paths.join(', ')}. Start Docker, or Podman's socket (systemctl --user enable --now podman.socket), or name the socket: --containers PATH`
      : `this account may not open ${forbidden}. Add it to the socket's group, which makes it as powerful as root, or use rootless Podman`,
  )
}

/** Warns of a configured socket that cannot be opened. Waiter starts anyway, because the engine may start later. */
export function findSocketWarnings(socket: string | undefined, look: SocketFacts['look'] = lookAt): string[] {
  const state = socket === undefined ? 'usable' : look(socket)
  if (state === 'usable') return []
  const cause =
    state === 'missing'
      ? `there is no socket at ${socket}. Check the path, or start Docker or Podman`
      : `this account may not open ${socket}. Add it to the socket's group, which makes it as powerful as root, or use rootless Podman`
  return [`this host cannot run images, because ${cause}.`]
}

function lookAt(path: string): ReturnType<SocketFacts['look']> {
  try {
    if (!statSync(path).isSocket()) return 'missing'
    accessSync(path, constants.R_OK | constants.W_OK)
    return 'usable'
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES' ? 'forbidden' : 'missing'
  }
}

function usage(message: string): WaiterError {
  return new WaiterError(message, { code: 'WTR_USAGE' })
}
