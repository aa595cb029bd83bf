import type { StartedWaiter } from '@waiter/testkit'
import { type Description, postToken, serviceIdOf } from '../../../test/support/services.ts'
import { type Census, startCensus } from '../../no-tuning/census.ts'

/** An instance holds its connection to the census in this file descriptor. */
export const CENSUS_FD = 9

/** A token whose service has never run. Disposing of it deletes the token and ends the instances. */
export interface Service extends AsyncDisposable {
  readonly token: string
  readonly id: string
  readonly census: Census
}

export interface ServiceOptions {
  readonly token: string
  /** A program and its arguments, in Bash. */
  readonly program: string
  readonly settings: Description
  /** Returns the seconds since the load began. */
  now(): number
}

export async function createService(waiter: StartedWaiter, options: ServiceOptions): Promise<Service> {
  const { token, program, settings, now } = options
  await using stack = new AsyncDisposableStack()
  const census = stack.use(await startCensus(now))
  const cmd = `exec ${CENSUS_FD}<>/dev/tcp/${census.host}/${census.port}; exec ${program}`
  await postToken(waiter, token, { cmd, version: token, ...settings })
  const id = await serviceIdOf(waiter, { 'x-waiter-token': token })
  stack.defer(async () => {
    // The token goes first, or a late call would start the service again.
    for (const path of [`/token?token=${token}`, `/apps/${id}?force=true`]) {
      const { status, text } = await waiter.request({ method: 'DELETE', path })
      if (status !== 200 && status !== 404) throw new Error(`DELETE ${path} answered ${status}: ${text}`)
    }
  })
  const created = stack.move()
  return { token, id, census, [Symbol.asyncDispose]: () => created.disposeAsync() }
}
