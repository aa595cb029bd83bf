// The inputs of a build, on a host and in a pod.
import { describeUnreadable, openSecrets } from '@waiter/applications'
import { type BuildOrder, commitVariables, type SecretSealer } from '@waiter/services'
import { buildFailed } from './build-errors.ts'
import { listPackageManagerSteps } from './package-managers.ts'

/**
 * Lists what the result of a build depends on. The memory limit is no input, because it does not change the result of a
 * build that succeeds. A secret counts by the time of its last change, because the hash of the inputs is public, and
 * would let anybody test guesses of the value.
 *
 * @param place describes where the build runs
 */
export function listBuildInputs(order: BuildOrder, place: readonly unknown[]): readonly unknown[] {
  const { token, user, source, command, env, secrets } = order
  const variables = Object.entries(env).sort(([a], [b]) => (a < b ? -1 : 1))
  const changes = secrets?.secrets.map(secret => [secrets.id, secret.name, secret['last-update-time']]) ?? []
  return [token, user, source, command, variables, ...place, ...changes]
}

/** Returns a build's variables. They include no password of Waiter. @param own replaces the order's `env` */
export function listBuildVariables(
  order: BuildOrder,
  own: Readonly<Record<string, string>> = order.env,
): Record<string, string> {
  const { user, memMb, token } = order
  const facts = { LOGNAME: user, USER: user, WAITER_MEM_MB: String(memMb), WAITER_TOKEN: token }
  return { CI: 'true', PYTHONUNBUFFERED: '1', ...own, ...facts, ...commitVariables(order.commit) }
}

/** Returns the shell command of a build. `~/.cache` exists for it, whether or not the host has kept one. */
export function composeBuildCommand({ command }: BuildOrder): string {
  return ['mkdir -p ~/.cache 2>/dev/null', ...listPackageManagerSteps(command), command].join('; ')
}

/** Decrypts the secrets that the order names. */
export function openBuildSecrets(
  { token, secrets }: BuildOrder,
  sealer: SecretSealer | undefined,
): Record<string, string> {
  if (secrets === undefined) return {}
  if (sealer === undefined) throw new Error('it has no key for secrets')
  const { values, unreadable } = openSecrets(token, secrets, sealer)
  if (unreadable.length === 0) return values
  const { message, advice } = describeUnreadable(token, unreadable)
  throw buildFailed(`${message} ${advice}`)
}
