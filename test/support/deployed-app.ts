/** A small application that the `waiter` command of any release can deploy. */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { keyOf } from './logins.ts'
import type { Description } from './services.ts'
import { webAppSource } from './web-app.ts'

const ROOT = fileURLToPath(new URL('../../', import.meta.url))
const COMMAND_MS_MAX = 120_000

/** Answers with the text that its build has made, its secret, and the body of the last `PUT`, which is in its data directory. */
const SERVER = `const fs = require('fs')
const { API_KEY: secret, PORT, WAITER_DATA } = process.env
const built = fs.readFileSync('built.txt', 'utf8')
const file = WAITER_DATA + '/kept.txt'
${webAppSource('/')}(async (request, response) => {
  if (request.method === 'PUT') await fs.promises.writeFile(file, request)
  response.end(JSON.stringify({ built, secret, kept: fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : undefined }))
}).listen(PORT)`

/** The files of the application. @param settings further keys of `waiter-app.yaml` */
export function describeApp(text: string, settings: Description = {}): Record<string, string | object> {
  const defaults = { cmd: 'exec node server.js', build: 'cp source.txt built.txt', cpus: 0.1, mem: 128 }
  return { 'waiter-app.yaml': { ...defaults, ...settings }, 'server.js': SERVER, 'source.txt': text }
}

/** Whose `waiter` command talks to which Waiter. */
export interface Client {
  readonly url: string
  /** The folder of the release whose command runs. The default is this checkout. */
  readonly programs?: string
  /** Whose API key the command sends. */
  readonly user?: string
}

export interface Deployment extends Client {
  readonly token: string
  readonly files: Record<string, string | object>
}

/** Runs `waiter deploy` on a folder with these files, as a process. Throws unless it succeeds. */
export async function deployApp({ token, files, ...client }: Deployment): Promise<void> {
  await runCommand(client, ['deploy', 'app', '--name', token, '--watch-secs', '0'], files)
}

/** Runs `waiter` as a process, beside a folder `app` with these files. Returns its stdout, and throws unless it succeeds. */
export async function runCommand(
  { url, programs = ROOT, user }: Client,
  words: readonly string[],
  files: Deployment['files'] = {},
): Promise<string> {
  const home = mkdtempSync(join(tmpdir(), 'waiter-deploy-'))
  const auth = user === undefined ? {} : { auth: { type: 'bearer', bearer: { key: keyOf(user) } } }
  writeFiles(home, { '.waiter.json': { clusters: [{ name: 'waiter', url, ...auth }] } })
  writeFiles(join(home, 'app'), files)
  const args = [join(programs, 'packages/cli/bin/waiter.mjs'), ...words]
  const options = { cwd: home, env: { PATH: process.env.PATH, HOME: home }, timeout: COMMAND_MS_MAX }
  const { promise, resolve, reject } = Promise.withResolvers<string>()
  execFile(process.execPath, args, options, (error, stdout, stderr) =>
    error === null
      ? resolve(stdout)
      : reject(new Error(`waiter ${words.join(' ')} ended with ${error.code ?? error.signal}:\n${stderr}`)),
  )
  return await promise.finally(() => rmSync(home, { recursive: true, force: true }))
}
