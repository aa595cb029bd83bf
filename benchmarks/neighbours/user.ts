import { PassThrough } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import { packFiles, UPLOAD_LIMITS } from '@waiter/releases'
import type { StartedWaiter, TestResponse } from '@waiter/testkit'
import { actAs } from '../../test/support/logins.ts'

const SMALL = { cpus: 0.1, mem: 256, version: '1' }

/** Returns a command that runs a script with Node. The script has no single quotes. */
export const withNode = (script: string): string => `exec ${process.execPath} -e '${script}'`

/** Both users make these API calls, each with their own key. */
export class User {
  readonly waiter: StartedWaiter
  readonly #name: string
  #builds = 0

  constructor(name: string, waiter: StartedWaiter) {
    this.#name = name
    this.waiter = actAs(name, waiter)
  }

  async write(token: string, keys: object): Promise<void> {
    const body = JSON.stringify({ ...SMALL, 'run-as-user': this.#name, ...keys })
    const { status, text } = await this.waiter.request({ method: 'POST', path: `/token?token=${token}`, body })
    if (status !== 200) throw new Error(text)
  }

  call(token: string, path = '/'): Promise<TestResponse> {
    return this.waiter.request({ path, headers: { 'x-waiter-token': token } })
  }

  /** Uploads a source for a token, and returns a function that builds it anew and tells whether that succeeded. */
  async prepareBuilds(token: string, command: string): Promise<() => Promise<boolean>> {
    const archive = new PassThrough()
    const files = { directory: import.meta.dirname, paths: [], extraFiles: { token }, limits: UPLOAD_LIMITS }
    const [{ id: source }, body] = await Promise.all([packFiles(files, archive), buffer(archive)])
    const upload = await this.waiter.request({ method: 'PUT', path: `/releases/${source}?token=${token}`, body })
    if (upload.status !== 201) throw new Error(upload.text)
    const description = { ...SMALL, cmd: 'true', 'run-as-user': this.#name }
    return async () => {
      const body = JSON.stringify({ token, source, description, command: `${command} # ${this.#builds++}` })
      return (await this.waiter.request({ method: 'POST', path: '/builds', body })).text.includes('"kind":"built"')
    }
  }
}

/** Repeats a step, with pauses, until the signal aborts. */
export async function repeat(signal: AbortSignal, pauseMs: number, step: () => Promise<unknown>): Promise<void> {
  while (!signal.aborted) {
    await step()
    await pause(pauseMs, undefined, { signal }).catch(() => undefined)
  }
}
