import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import { isOpenToAll } from '@waiter/testkit'

/** Only root can switch users and create namespaces, and not in every container. */
export const MAY_ISOLATE = process.getuid?.() === 0 && spawnSync('unshare', ['--mount', '--net', 'true']).status === 0
const NOBODY = 65_534

/** Returns the folders of this process's `PATH` that the other user can use. They lead to the machine's own Node. */
export function listOpenFolders(): string[] {
  return (process.env['PATH'] ?? '')
    .split(':')
    .filter(folder => folder.startsWith('/') && !folder.includes('node_modules') && existsSync(folder))
    .filter(folder => !MAY_ISOLATE || isOpenToAll(folder))
}

/** Runs shell commands as `nobody`, with the checkout hidden. Without `MAY_ISOLATE` only home and environment differ. */
export class OtherUser {
  readonly #home: string
  readonly #environment: Readonly<Record<string, string>>

  /** @param home is handed over to the user, with everything in it */
  constructor(home: string, environment: Readonly<Record<string, string>>) {
    this.#home = home
    this.#environment = { ...environment, HOME: home }
    if (MAY_ISOLATE) spawnSync('chown', ['-R', `${NOBODY}:${NOBODY}`, home])
  }

  start(script: string): ChildProcessWithoutNullStreams {
    const options = { cwd: this.#home, env: this.#environment }
    if (!MAY_ISOLATE) return spawn('sh', ['-ec', script], options)
    const enter = `mount -t tmpfs none "$0" && exec setpriv --reuid=${NOBODY} --regid=${NOBODY} --clear-groups sh -ec "$1"`
    return spawn('unshare', ['--mount', 'sh', '-c', enter, process.cwd(), script], options)
  }

  /** @returns stdout; throws if the script fails */
  async run(script: string, input: string | Uint8Array = ''): Promise<string> {
    const child = this.start(script)
    // A script may end without reading its input.
    child.stdin.on('error', () => undefined).end(input)
    const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
    if (code !== 0) throw new Error(`${script}\nended with ${code}:\n${stdout}${stderr}`)
    return stdout
  }

  /** Writes a file below the home. */
  async write(path: string, content: string | Uint8Array): Promise<void> {
    await this.run(`mkdir -p "$(dirname '${path}')"; cat >'${path}'`, content)
  }
}
