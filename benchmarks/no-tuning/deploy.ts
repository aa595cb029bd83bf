import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Scenario } from '@waiter/scaling/simulator'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { type Files, writeFiles } from '../../packages/cli/test/support/folders.ts'
import { quote } from '../../packages/testkit/src/backend-command.ts'
import type { Settings } from './fixed-settings.ts'
import type { Database } from './stand-in-database.ts'

export const TOKEN = 'no-tuning'
const CENSUS_FD = 9
const GUNICORN = '/usr/bin/gunicorn'

export interface Deployment {
  readonly url: string
  readonly scenario: Scenario
  readonly server: 'node' | 'gunicorn'
  readonly settings: Settings
  readonly censusPort: number
  readonly database: Database | undefined
}

export function requireGunicorn(): void {
  if (spawnSync('/usr/bin/python3', ['-c', 'import flask, gunicorn']).status === 0) return
  throw new Error('gunicorn or Flask is not installed. On Debian, run: apt-get install gunicorn python3-flask')
}

/** Runs `waiter deploy` on a generated folder, and then `waiter kill`, so that the next request starts the service. */
export async function deployAsleep(deployment: Deployment): Promise<void> {
  const command = createCommandLine(deployment.url)
  try {
    writeFiles(join(command.directory, TOKEN), composeFiles(deployment))
    for (const args of [
      ['deploy', TOKEN, '--watch-secs', '0'],
      ['kill', TOKEN, '--force'],
    ]) {
      const { code, stdout, stderr } = await command.run(args)
      if (code !== 0) throw new Error(`waiter ${args.join(' ')} failed:\n${stdout}${stderr}`)
    }
  } finally {
    command.remove()
  }
}

function composeFiles({ scenario: { application }, server, settings, censusPort, database }: Deployment): Files {
  const copy = (name: string) => ({ [name]: readFileSync(join(import.meta.dirname, 'applications', name)) })
  const describe = (program: string) => ({
    'scenario.json': { application, database, censusFd: CENSUS_FD },
    'waiter-app.yaml': {
      cmd: `exec ${CENSUS_FD}<>/dev/tcp/127.0.0.1/${censusPort}; exec ${program}`,
      build: '',
      ...settings,
    },
  })
  if (server === 'gunicorn')
    return {
      ...describe(`${GUNICORN} --workers ${application.workers} --bind 127.0.0.1:$PORT app:app`),
      ...copy('app.py'),
    }
  return {
    ...describe(`${quote(process.execPath)} server.mjs`),
    ...copy('server.mjs'),
    ...copy('database-clients.mjs'),
    // This file makes `waiter deploy` choose its defaults for Node.
    'package.json': { private: true },
  }
}
