import { releaseStepOf } from '@waiter/applications'
import { printable, quoteWord } from '@waiter/base'
import { isNewToken, type JsonObject, withoutSystemKeys } from '@waiter/documents'
import { type PreviousToken, TAGS_PER_TOKEN_MAX } from '@waiter/services'
import { cliError } from '../../errors.ts'
import { computeChanges } from '../../output/changes.ts'
import { ask } from '../../status/status-api.ts'
import type { Deployment, WrittenTrial } from '../deployment.ts'
import type { Composed } from '../keys/compose-token.ts'
import { applyVersion } from '../keys/promotion.ts'
import { withRetries } from '../retry.ts'
import type { Target } from '../target.ts'
import type { Turn } from '../turn.ts'
import { showChanges, withCommit } from './write-version.ts'

interface TrialWish extends Composed {
  readonly name: string
  readonly wantsStep: boolean
  /** The etag of the token from which the trial was composed. */
  readonly etag: string | undefined
}

/** Gives the tag to the composed version, with the token's present values of the keys that a promotion leaves alone. */
export async function writeTrial(
  target: Deployment,
  turn: Turn,
  { name, wantsStep, etag, body: wanted, origins }: TrialWish,
): Promise<WrittenTrial> {
  const { io, api, token, stored, commit, report, tell, tellOnce } = target
  report['origins'] = origins
  const composed = withCommit(wanted, commit)
  const body = applyVersion(composed, stored)
  const unapplied = [...new Set(computeChanges(body, composed).map(({ path }) => path[0]))]
  if (unapplied.length > 0) {
    report['unapplied-keys'] = unapplied
    tellOnce(`Neither a trial nor its promotion changes ${unapplied.join(', ')}. For that, deploy without --tag.`)
  }
  const step = planStep(target, body, wantsStep)
  const wish = { description: body, 'release-step': step === 'run' || undefined }
  const { tag, warnings } = await ask(api, 'PUT /token-tags', { token, tag: name, deployment: turn.id }, wish, etag)
  Object.assign(report, { tag, version: tag.version })
  tell(
    `Set the tag ${name} in ${api.cluster.name}. ${tag.latest ? 'The token has this version already.' : 'The token is unchanged.'}`,
  )
  showChanges(io, computeChanges(withoutSystemKeys(stored), body))
  for (const warning of warnings) tell(warning)
  return { tag, body, skipsStep: step === 'skip' }
}

/** Refuses before the build what the cluster would refuse after it. */
export async function checkTrial({ api, token, stored, draft, tell }: Deployment, name: string): Promise<void> {
  const refuse = (message: string): Error => cliError('refused', printable(message))
  if (isNewToken(stored))
    throw refuse(`A trial runs beside a token's version, and ${token} has none. Deploy without --tag first.`)
  const { tags, refusal } = await withRetries(tell, () => ask(api, 'GET /token-tags', { token, look: 'true' }))
  const obstacle = refusal ?? (draft['single-instance'] === true ? 'The trial has single-instance.' : undefined)
  if (obstacle !== undefined)
    throw cliError(
      'refused',
      `No trial can run beside ${token}. ${printable(obstacle)}\nTo try the code as another token, with data of its own, use --name NAME instead of --tag.`,
    )
  if (tags.filter(tag => tag.name !== name).length >= TAGS_PER_TOKEN_MAX)
    throw refuse(
      `A token can have at most ${TAGS_PER_TOKEN_MAX} tags. Remove one first: waiter tag remove ${quoteWord(token)} TAG`,
    )
  // With other tags on the version, only the cluster knows which of them is open.
  if (tags.some(({ name: one, address }) => one === name && address.open && address.tags.length === 1))
    throw refuse(
      `The tag ${name} is open to callers, so a trial cannot replace it. Use another tag, or close it: waiter tag close ${quoteWord(token)} ${name}`,
    )
}

/** Decides about the release step of a trial, and tells the user. */
function planStep({ stored, tellOnce }: Target, body: JsonObject, isWanted: boolean): 'run' | 'skip' | 'none' {
  const [present, own] = [stored, body].map(one => releaseStepOf(one as PreviousToken)?.key)
  if (own === undefined || own === present) {
    if (isWanted) tellOnce('The trial has no release step of its own.')
    return 'none'
  }
  if (!isWanted) tellOnce('The trial leaves out its release step. To run it, add --release-step.')
  return isWanted ? 'run' : 'skip'
}
