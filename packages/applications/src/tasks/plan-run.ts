import { err, ok, quoteWord, type Result } from '@waiter/base'
import {
  BUILT_IMAGE,
  type Entitlements,
  isSingleInstance,
  mayOperate,
  objectOfToken,
  type PreviousToken,
  resolveVersion,
  type ServiceDefinition,
  type TokenError,
  type TokenRecord,
  tokenError,
  type VersionContext,
} from '@waiter/services'
import { demandProof } from './object-run.ts'

/** The programs of the dependencies are on the PATH, and so are the package manager and the Node that `waiter deploy` chose. */
const FIND_TOOLS =
  'export PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PWD/.waiter/tools/node_modules/.bin:$(sh .waiter/choose-node.sh 2>/dev/null)$PATH"; '

interface RunContext extends VersionContext {
  readonly requester: string
  readonly entitlements: Entitlements
}

export interface RunPlan {
  readonly definition: ServiceDefinition
  /** What goes before the user's command. */
  readonly prelude: string
  readonly isSingleInstance: boolean
  /** Whether the latest version differs from the chosen one. */
  readonly isEarlier: boolean
}

/** Returns an error unless the requester's name or role allows commands of this token (rules TA1 and TA3). */
export function refuseRun(latest: TokenRecord, { token, requester, entitlements }: RunContext): TokenError | undefined {
  const { owner, 'run-as-user': user = '*' } = latest
  const refuse = (message: string): TokenError => tokenError(403, message, { token })
  const object = objectOfToken(token, latest)
  if (object !== undefined) return demandProof(object)
  if (user === '*')
    return entitlements.nameOf(requester) === owner
      ? undefined
      : refuse(`${quoteWord(token)} has no fixed run-as-user, so only its owner, ${owner}, may run commands.`)
  if (mayOperate(requester, latest, entitlements)) return undefined
  if (!entitlements.mayRunAs(owner, user)) return refuse(`The owner ${owner} may not run as ${user}.`)
  return refuse(`${quoteWord(token)} is owned by ${owner}. Its owner, its editor and administrators may run commands.`)
}

/**
 * Chooses the version whose code, variables and user a command gets (rule TA2).
 *
 * @param wanted the write that the user has in mind, usually the one that gets the requests
 */
export function planRun(latest: TokenRecord, wanted: PreviousToken, context: RunContext): Result<RunPlan, TokenError> {
  const { token, requester, entitlements } = context
  const isOwn = (wanted as TokenRecord).owner === latest.owner && wanted['run-as-user'] === latest['run-as-user']
  const resolved = resolveVersion(isOwn ? wanted : latest, context)
  if (!resolved.ok) return resolved
  const { definition } = resolved.value
  const { release, image, 'run-as-user': user } = definition.effective
  if (user !== latest['run-as-user'] && !entitlements.mayRunAs(requester, user))
    return err(tokenError(403, `You may not run commands as ${user}.`, { token }))
  const newest = resolveVersion(latest, context)
  return ok({
    definition,
    isEarlier: !newest.ok || newest.value.definition.id !== definition.id,
    prelude: release !== undefined && image !== BUILT_IMAGE ? FIND_TOOLS : '',
    isSingleInstance: isSingleInstance(latest) || isSingleInstance(definition.core),
  })
}

/** Says what a user may not expect of a command. */
export function warnOfRun(token: string, { definition, isEarlier }: RunPlan, isExclusive: boolean): readonly string[] {
  const earlier =
    `The command gets the code and settings of an earlier version of ${token} (${definition.effective.version}), ` +
    'which still gets the requests. For the latest version, add --latest.'
  const down = `${token} has single-instance, so it answers no requests until the command has ended. --beside would avoid that.`
  return [...(isEarlier ? [earlier] : []), ...(isExclusive ? [down] : [])]
}
