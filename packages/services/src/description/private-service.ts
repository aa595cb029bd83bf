// A private service belongs to one token and one owner. It holds something that nobody else may reach or duplicate,
// such as a data directory. It is never shared with another token, and no request can derive another service from it.
import type { ServicesConfig } from '../config.ts'
import { PARAMETERS, type ParameterName } from '../keys/key-table.ts'
import type { ServiceDescription } from '../model/description.ts'
import type { PreviousToken, TokenRecord } from '../model/token.ts'

/**
 * The `env` variable that holds the token's name in a service that is not shared with other tokens. Instances get it as
 * `WAITER_TOKEN`. Users may set it too, so it proves nothing by itself.
 */
export const CONFIG_TOKEN_VARIABLE = 'WAITER_CONFIG_TOKEN'

/**
 * The `env` variable that marks a private service, and names the owner of its token. The name is reserved, so no token,
 * header or profile can set it. Waiter adds it after validation, and does not pass it to instances.
 */
export const PRIVATE_OWNER_VARIABLE = 'WAITER_PRIVATE_OWNER'

/** The `env` variable that holds the `secrets-id` of a private service's token. It is reserved and added in the same way. */
export const SECRETS_ID_VARIABLE = 'WAITER_SECRETS_ID'

/**
 * The environment variable that names the owner of a service's `env` values if the service runs as another user, who
 * may not read them. It occurs only in services that release 0.2.0 defined. The name is reserved, so users cannot set
 * it, and it is not passed to instances.
 */
export const ENV_OWNER_VARIABLE = 'WAITER_ENV_OWNER'

/**
 * The parameters that make a token private unless they are false. Headers, profiles and defaults cannot set them. Messages
 * name the first that a token has, which is `data-directory` rather than the `single-instance` that it implies.
 */
export const PRIVATE_PARAMETERS: readonly ParameterName[] = PARAMETERS.filter(key => key.makesPrivate).map(
  key => key.name,
)

/** The token that a private service belongs to, and the owner that the token had in this version. */
export interface PrivateIdentity {
  readonly token: string
  readonly owner: string
}

/** Returns the name of the feature that makes a token private, for messages. Returns undefined for other tokens. */
export function findPrivateFeature(token: PreviousToken): string | undefined {
  if (token['kubernetes-object'] !== undefined) return 'a Kubernetes object'
  return (
    PRIVATE_PARAMETERS.find(name => Boolean(token[name])) ?? (token['secrets-id'] === undefined ? undefined : 'secrets')
  )
}

/** Returns the token and owner of a private service, or undefined for other services. Users cannot forge the result. */
export function privateIdentityOf({ env }: ServiceDescription): PrivateIdentity | undefined {
  const token = env?.[CONFIG_TOKEN_VARIABLE]
  const owner = env?.[PRIVATE_OWNER_VARIABLE]
  return token === undefined || owner === undefined ? undefined : { token, owner }
}

/** Marks a validated description as the private service of a token. */
export function markPrivate(core: ServiceDescription, token: string, record: TokenRecord): ServiceDescription {
  const { owner, 'secrets-id': secretsId } = record
  const secrets = secretsId === undefined ? {} : { [SECRETS_ID_VARIABLE]: secretsId }
  return { ...core, env: { ...core.env, [CONFIG_TOKEN_VARIABLE]: token, [PRIVATE_OWNER_VARIABLE]: owner, ...secrets } }
}

/**
 * Returns a sentence for each setting of a private token that would let requests choose among several services.
 *
 * @param feature the name of the feature that makes the token private
 */
export function findPrivateProblems(feature: string, token: PreviousToken, config: ServicesConfig): readonly string[] {
  const lines: string[] = []
  if ((token['run-as-user'] ?? '*') === '*' && config.oneUser === undefined)
    lines.push(
      `A token with ${feature} needs a concrete run-as-user, because each requester would otherwise get a service.`,
    )
  if ((token['allowed-params'] ?? []).length > 0)
    lines.push(`A token with ${feature} cannot have allowed-params, because each value would get a service.`)
  return lines
}
