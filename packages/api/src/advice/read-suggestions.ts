import { askRouters } from '@waiter/router'
import { computeEffectiveDescription, mayInspect, resolveVersion, worksOn } from '@waiter/services'
import type { Suggestion } from '@waiter/status'
import { type AdviceInput, advise } from '@waiter/status/advice'
import { type ApiParts, leaderOf } from '../api-context.ts'
import { readHistory } from '../monitoring/read-history.ts'

/** How long the routers get to name the senders that they have noted. */
const ASK_MS = 1_000

/** The parts of the configuration that decide about standby. */
interface StandbySettings {
  readonly scaling?: { readonly 'standby-mem'?: number }
  readonly 'scheduler-config'?: {
    readonly kind?: string
    readonly 'default-platform'?: string
    readonly platforms?: Readonly<Record<string, { readonly kind?: string }>>
  }
}

/**
 * Returns the advice for the latest version of a token. It quotes requests, so only those who may inspect the service
 * get any. A name that is no token has no settings to change.
 *
 * @throws WaiterError 503 without a leader
 */
export async function readSuggestions(
  parts: ApiParts,
  token: string,
  requester: string,
): Promise<readonly Suggestion[]> {
  const { services: config, entitlements, settings } = parts.options
  const record = await parts.tokenService.readLive(token)
  if (record === undefined) return []
  const resolved = resolveVersion(record, { token, requester: record.owner, config, entitlements })
  if (!resolved.ok || !mayInspect(requester, resolved.value.core, entitlements)) return []
  const { serviceId, core } = resolved.value
  const [histories, overridden, { answers }] = await Promise.all([
    readHistories(parts, token, serviceId, requester),
    parts.overrides.read(serviceId),
    askRouters(leaderOf(parts), 'quiet-senders', { serviceId }, ASK_MS),
  ])
  const effective = computeEffectiveDescription(core, config, overridden?.overrides)
  return advise({
    token,
    record,
    description: { ...core, ...overridden?.overrides },
    effective,
    config,
    ...histories,
    senders: [...answers.values()].flatMap(senders => senders ?? []),
    standby: readStandby(settings, effective.scheduler),
    nowMs: Date.now(),
  })
}

/**
 * Sends one query at a time. The leader answers them one by one anyway, and its queue would overflow if each viewer of
 * the dashboard took three places in it.
 */
async function readHistories(parts: ApiParts, token: string, serviceId: string, user: string) {
  return {
    day: await readHistory(parts, { serviceId, user }, '24h'),
    week: await readHistory(parts, { serviceId, user }, '7d'),
    tokenWeek: await readHistory(parts, { tokens: [token], user }, '7d'),
  }
}

/** A change of the configuration restarts the routers, so the budget applies at least since this process began. */
function readStandby({ scaling, 'scheduler-config': config }: StandbySettings, named = ''): AdviceInput['standby'] {
  const platforms = new Map(Object.entries(config?.platforms ?? {}))
  const [first] = platforms.values()
  const { kind } = platforms.get(named) ?? platforms.get(config?.['default-platform'] ?? '') ?? first ?? config ?? {}
  if (kind !== undefined && !worksOn('standby', kind)) return undefined
  return { memMb: scaling?.['standby-mem'] ?? 0, sinceMs: performance.timeOrigin }
}
