import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, existsSync, globSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { eventually, freePort, startGuard } from '../index.ts'

const NOBODY = 65_534
const SETTINGS = ['listen_addresses=127.0.0.1', 'unix_socket_directories=', 'fsync=off']

/** A PostgreSQL on loopback, whose user `postgres` needs no password. */
export interface PostgresServer extends AsyncDisposable {
  readonly port: number
  /** Runs statements, and returns the last result as plain text. */
  query(sql: string): string
}

function findInitdb(): string | undefined {
  const onPath = (process.env['PATH'] ?? '').split(delimiter).map(folder => join(folder, 'initdb'))
  return globSync('/usr/lib/postgresql/*/bin/initdb').at(-1) ?? onPath.find(path => existsSync(path))
}

export function isPostgresInstalled(): boolean {
  return findInitdb() !== undefined
}

/** Returns the folder of PostgreSQL's programs. */
export function findPostgres(): string {
  const initdb = findInitdb()
  if (initdb !== undefined) return dirname(initdb)
  throw new Error('PostgreSQL is not installed. On Debian, run: apt-get install postgresql')
}

/** Starts a cluster in a temporary folder. @param settings such as `max_connections=1000` */
export async function startPostgresServer(settings: readonly string[] = []): Promise<PostgresServer> {
  const programs = findPostgres()
  const directory = mkdtempSync(join(tmpdir(), 'waiter-postgres-'))
  const guard = startGuard(directory, true)
  // PostgreSQL refuses to run as root.
  const isRoot = process.getuid?.() === 0
  if (isRoot) chownSync(directory, NOBODY, NOBODY)
  const options = { cwd: directory, env: { LC_ALL: 'C' }, ...(isRoot && { uid: NOBODY, gid: NOBODY }) }
  const initial = ['-D', directory, '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--no-sync']
  execFileSync(join(programs, 'initdb'), initial, options)
  const port = await freePort()
  const args = ['-D', directory, '-p', String(port), ...[...SETTINGS, ...settings].flatMap(setting => ['-c', setting])]
  const server = spawn(join(programs, 'postgres'), args, { ...options, stdio: 'ignore' })
  const exited = once(server, 'exit')
  const address = ['-h', '127.0.0.1', '-p', String(port), '-U', 'postgres']
  const isReady = () => spawnSync(join(programs, 'pg_isready'), address, options).status === 0 || undefined
  await eventually(isReady, 'PostgreSQL to accept connections', { timeoutMs: 30_000 })
  return {
    port,
    query: sql =>
      execFileSync(join(programs, 'psql'), [...address, '-At', '-c', sql], { ...options, stdio: 'pipe' })
        .toString()
        .trim(),
    [Symbol.asyncDispose]: async () => {
      server.kill('SIGQUIT')
      await exited
      guard.dismiss()
      rmSync(directory, { recursive: true, force: true })
    },
  }
}
