// For the tests that run Django in pods, with a PostgreSQL beside the control plane.
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { isPostgresInstalled } from '@waiter/testkit/postgres'
import { CONTROL_PLANE_HOST, NETWORKS } from './layout.ts'

/** The address at which pods reach this process. */
export const ADDRESS: string = NETWORKS.ipv4.host(CONTROL_PLANE_HOST)

/** Returns the reason to skip such a test, or false. */
export function lacksDjango(): string | false {
  if (spawnSync('/usr/bin/python3', ['-c', 'import django, ensurepip, gunicorn, psycopg2']).status !== 0)
    return 'not installed: python3-django, python3-psycopg2, python3-venv or gunicorn'
  return !isPostgresInstalled() && 'not installed: postgresql'
}

/** Lets pods reach a port of this machine's loopback. Returns the port at `ADDRESS`. */
export async function forward(findPort: () => number): Promise<number> {
  const server = createServer(client => pipeline(client, connect(findPort(), '127.0.0.1'), client, () => undefined))
  await once(server.listen(0, ADDRESS).unref(), 'listening')
  return (server.address() as AddressInfo).port
}
