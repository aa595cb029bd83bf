import { printable, WaiterError } from '@waiter/base'
import {
  createServicesConfig,
  findMissingRequired,
  findTokenKeyProblems,
  type JsonObject,
  type ServicesConfig,
} from '@waiter/services'
import { objectOf, type WaiterApi } from '../http/waiter-api.ts'

/** Example flags for the required parameters. */
const EXAMPLES: Readonly<Record<string, string>> = {
  cmd: "--cmd 'COMMAND'",
  cpus: '--cpus 0.5',
  mem: '--mem 512',
  version: '--version 1',
}

/**
 * Lists the required parameters that a token lacks. Such a token is still valid, because each request may supply the
 * missing parameters in its headers.
 */
export async function findMissingParameters(api: WaiterApi, body: JsonObject): Promise<readonly string[]> {
  const missing = findMissing(body, createServicesConfig())
  if (missing.length === 0) return missing
  // The server may have defaults for the missing parameters. Failing to read them must not fail the command.
  const defaults = await readDefaults(api).catch(() => undefined)
  return defaults === undefined ? [] : findMissing(body, defaults)
}

export function renderMissing(token: string, missing: readonly string[]): string {
  const [are, them] = missing.length === 1 ? ['is', 'it'] : ['are', 'them']
  const flags = missing.map(name => EXAMPLES[name]).join(' ')
  return `waiter: ${token} cannot run yet: ${missing.join(', ')} ${are} missing. Add ${them} with:\n  waiter update ${token} ${flags}`
}

function findMissing(body: JsonObject, config: ServicesConfig): readonly string[] {
  // Report only parameters that have an example flag. This leaves out `run-as-user`, which defaults to the user who
  // writes the token.
  return findMissingRequired(body, config).filter(name => Object.hasOwn(EXAMPLES, name))
}

/** Reads the defaults that the server applies to each service description. */
async function readDefaults(api: WaiterApi): Promise<ServicesConfig> {
  const config = createServicesConfig()
  const settings = await api.readSettings()
  return {
    ...config,
    defaults: { ...config.defaults, ...objectOf(settings, 'service-description-defaults') },
    profiles: objectOf(settings, 'profile-config') as ServicesConfig['profiles'],
  }
}

/** Adds "did you mean" suggestions for misspelled parameters to Waiter's error. */
export function withSuggestions(error: unknown, body: JsonObject): unknown {
  if (!(error instanceof WaiterError)) return error
  const hints = findTokenKeyProblems(body).flatMap(problem =>
    problem.kind === 'unknown' && problem.nearest !== undefined
      ? [printable(`${problem.key}: did you mean ${problem.nearest}?`)]
      : [],
  )
  if (hints.length === 0) return error
  const { code, status, details } = error
  return new WaiterError([error.message, ...hints].join('\n'), { code, status, details, cause: error })
}
