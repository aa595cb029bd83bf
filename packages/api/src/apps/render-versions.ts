import type { ServiceView } from '@waiter/protocol'
import {
  formerVersions,
  type JsonObject,
  joinTokenSets,
  pinnedVersionOf,
  type ResolveInput,
  renderReference,
  resolveDescriptor,
  type TokenSets,
  type Withdrawal,
  type WithdrawalRecord,
} from '@waiter/services'

/** Returns the withdrawn token versions that resolve to this service, newest first. */
export function withdrawalsOf(
  serviceId: string,
  records: Iterable<readonly [token: string, record: WithdrawalRecord]>,
): readonly Withdrawal[] {
  const found: Withdrawal[] = []
  for (const [, { withdrawals }] of records) found.push(...withdrawals.filter(one => one.serviceId === serviceId))
  return found.sort((a, b) => b.atMs - a.atMs)
}

/**
 * Renders the fields that show a service's part in the rollouts of its tokens, such as whether it is stale or withdrawn
 * (docs/reference/versions.md). Empty fields are left out.
 */
export function renderVersionFields(
  { definition, summary }: ServiceView,
  withdrawals: readonly Withdrawal[],
): JsonObject {
  const pinned = pinnedVersionOf(definition.core)
  return {
    ...(pinned && { 'pinned-version': { token: pinned.token, id: pinned.id } }),
    ...(summary.isStale ? { stale: true } : {}),
    ...(summary.successions.length === 0
      ? {}
      : {
          'takes-over-from': summary.successions.map(state => ({
            'service-id': state.predecessorId,
            state: state.kind,
            reason: state.reason,
            token: state.token,
            version: state.version,
            'wanted-instances': state.wanted,
          })),
        }),
    ...(withdrawals.length === 0 ? {} : { withdrawn: withdrawals.map(renderWithdrawal) }),
  }
}

/** Renders the details of a version's withdrawal. */
export function renderWithdrawal(withdrawal: Withdrawal): JsonObject {
  return {
    code: withdrawal.code,
    reason: withdrawal.reason,
    time: new Date(withdrawal.atMs).toISOString(),
    token: withdrawal.token,
    version: withdrawal.version,
    'replaced-by': withdrawal.predecessorId,
  }
}

/** Returns all token sets through which a service was requested, including those from earlier runs. */
export function tokenSetsOf({ summary, otherReferences }: ServiceView): TokenSets {
  const sets = summary.isOnTheFly ? [[], ...summary.sourceTokens] : summary.sourceTokens
  if (otherReferences === undefined) return sets
  // Clients treat the first set of tokens as the service's token. So sort last the sets that hold a raw service id
  // instead of a token; those have an empty version.
  const rank = ([first]: TokenSets[number]): number => (first?.version === '' ? 1 : 0)
  return joinTokenSets(otherReferences, sets).toSorted((a, b) => rank(a) - rank(b))
}

/** Renders a service's references: the sets of token versions through which it was requested. */
export function renderReferences(service: ServiceView): readonly JsonObject[] {
  return tokenSetsOf(service).map(sources => renderReference({ sources }))
}

/** Finds the fallback for an unhealthy service: the previous version of the tokens that now resolve to it. */
export function findFallback(
  service: ServiceView,
  parts: Pick<ResolveInput, 'findToken' | 'config' | 'entitlements'>,
): string | undefined {
  const { definition } = service
  for (const sources of tokenSetsOf(service)) {
    const input = {
      ...parts,
      headers: new Map([['token', sources.map(source => source.token).join(',')]]),
      host: undefined,
      requester: definition.effective['run-as-user'],
      isOneUser: true,
    }
    const latest = resolveDescriptor(input)
    if (!latest.ok || latest.value.serviceId !== definition.id) continue
    for (const { descriptor } of formerVersions(latest.value, input))
      if (descriptor.serviceId !== definition.id) return descriptor.serviceId
  }
  return undefined
}
