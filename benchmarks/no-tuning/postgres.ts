import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, globSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { Dependency } from '@waiter/scaling/simulator'
import { eventually, freePort, startGuard } from '@waiter/testkit'
import { findCommand } from '../proxy/contestant.ts'
import type { Database } from './stand-in-database.ts'

const NOBODY = 65_534
const SETTINGS = [
  'listen_addresses=127.0.0.1',
  'unix_socket_directories=',
  'max_connections=1000',
  'fsync=off',
  // No query holds two locks, so a search for deadlocks would only cost CPU.
  'deadlock_timeout=10min',
]

/** Returns the folder of PostgreSQL's programs. */
export function findPostgres(): string {
  const initdb = globSync('/usr/lib/postgresql/*/bin/initdb').at(-1) ?? findCommand('initdb')
  if (initdb !== undefined) return dirname(initdb)
  throw new Error('PostgreSQL is not installed. On Debian, run: apt-get install postgresql')
}

/** Starts a cluster in a temporary folder. Its function `work()` is the dependency's query. */
export async function startPostgres(dependency: Dependency): Promise<Database> {
  const programs = findPostgres()
  const directory = mkdtempSync(join(tmpdir(), 'waiter-postgres-'))
  const guard = startGuard(directory, true)
  // PostgreSQL refuses to run as root.
  const isRoot = process.getuid?.() === 0
  if (isRoot) chownSync(directory, NOBODY, NOBODY)
  const options = { cwd: directory, env: { LC_ALL: 'C' }, ...(isRoot && { uid: NOBODY, gid: NOBODY }) }
  execFileSync(join(programs, 'initdb'), ['-D', directory, '-U', 'postgres', '-A', 'trust', '--no-sync'], options)
  const port = await freePort()
  const args = ['-D', directory, '-p', String(port), ...SETTINGS.flatMap(setting => ['-c', setting])]
  const server = spawn(join(programs, 'postgres'), args, { ...options, stdio: 'ignore' })
  const exited = once(server, 'exit')
  const address = ['-h', '127.0.0.1', '-p', String(port), '-U', 'postgres']
  const isReady = () => spawnSync(join(programs, 'pg_isready'), address, options).status === 0 || undefined
  await eventually(isReady, 'PostgreSQL to accept connections', { timeoutMs: 30_000 })
  execFileSync(join(programs, 'psql'), [...address, '-c', composeSchema(dependency)], options)
  return {
    kind: 'postgres',
    port,
    [Symbol.asyncDispose]: async () => {
      server.kill('SIGQUIT')
      await exited
      guard.dismiss()
      rmSync(directory, { recursive: true, force: true })
    },
  }
}

/** A query sleeps while it holds one of `parallel` locks. Sequences count the open queries, as they ignore transactions. */
function composeSchema({ querySeconds, parallel = 1_000, loss = 0 }: Dependency): string {
  return `
    create sequence begun;
    create sequence ended;
    create function work() returns void language plpgsql as $$
    begin
      perform pg_advisory_xact_lock(nextval('begun') % ${parallel});
      perform pg_sleep(${querySeconds} * (1 + ${loss} * greatest(0, begun.last_value - ended.last_value - ${parallel})))
        from begun, ended;
      perform nextval('ended');
    end $$`
}
