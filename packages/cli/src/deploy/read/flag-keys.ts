import { REBUILT_AT } from '@waiter/applications'
import type { Plan } from '@waiter/buildpack'
import type { JsonObject } from '@waiter/documents'
import { parseAssignment } from '../../documents/flag-values.ts'
import { cliError } from '../../errors.ts'
import type { Io } from '../../io.ts'
import type { DeployOptions } from '../deployment.ts'
import { FIXED_PORT } from '../keys/fixed-port.ts'

/**
 * Converts the flags to keys of a token. Like those of `waiter update`, they stay in later deployments.
 *
 * @param isProcess whether the service shares the ports of its host, unlike a container
 */
export function readFlagKeys({ env = [], port, public: isPublic, host }: DeployOptions, isProcess = false): JsonObject {
  const variables = Object.fromEntries(env.map(parseAssignment))
  if (port !== undefined && variables['PORT'] !== undefined)
    throw cliError('usage', '--port sets the variable PORT. Use either --port or --env PORT=…, not both.')
  if (port !== undefined && !isProcess) variables['PORT'] = String(port)
  return {
    ...(Object.keys(variables).length > 0 && { env: variables }),
    ...(port !== undefined && isProcess && { [FIXED_PORT]: port }),
    ...(isPublic === true && { authentication: 'disabled', 'permitted-user': '*' }),
    ...(host !== undefined && { hosts: [...host] }),
  }
}

/** The token keeps the mark, because the next deployment would otherwise return to the earlier build of the same files. */
export function markRebuild(io: Io, token: string, { build, start }: Plan): JsonObject {
  if (build !== undefined || 'dockerfile' in start) return { metadata: { [REBUILT_AT]: new Date().toISOString() } }
  io.err(`${token}: This folder has no build, so --rebuild has no effect.`)
  return {}
}
