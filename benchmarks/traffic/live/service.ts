import type { Description } from '../../../test/support/services.ts'
import { type Census, startCensus } from '../../no-tuning/census.ts'
import type { CreatedToken, Stage } from './stage.ts'

/** An instance holds its connection to the census in this file descriptor. */
export const CENSUS_FD = 9

export interface Service extends CreatedToken {
  readonly census: Census
}

export interface ServiceOptions {
  readonly name: string
  /** A program and its arguments, in Bash. */
  readonly program: string
  readonly settings: Description
  /** Returns the seconds since the load began. */
  now(): number
}

export async function createService(waiter: Stage, options: ServiceOptions): Promise<Service> {
  const { name, program, settings, now } = options
  await using stack = new AsyncDisposableStack()
  const census = stack.use(await startCensus(now, waiter.generatorHost))
  const cmd = `exec ${CENSUS_FD}<>/dev/tcp/${census.host}/${census.port}; exec ${program}`
  const { token, id } = stack.use(await waiter.create(name, cmd, settings))
  const created = stack.move()
  return { token, id, census, [Symbol.asyncDispose]: () => created.disposeAsync() }
}
