import type { ServiceId } from '@waiter/base'
import type { ServicesConfig } from '../config.ts'
import type { EffectiveDescription, ServiceDefinition } from '../model/description.ts'
import type { SourceToken } from '../model/token.ts'
import type { Descriptor } from '../request/descriptor.ts'
import { resolveDescriptor } from '../request/resolve-descriptor.ts'
import { tokenEtag } from '../tokens/token-etag.ts'
import { computeStaleness, type ServiceReference } from '../versions/references.ts'
import { refuseAddress } from '../versions/refuse-version.ts'
import { splitsTraffic } from '../versions/rollout-record.ts'
import { findWithdrawal } from '../versions/withdrawal.ts'
import {
  findVariant,
  findWrite,
  findWrites,
  resolveVariant,
  type Variant,
  type VersionLookup,
  type Writes,
} from './request-variant.ts'

/** A service that must run without a request, and the token writes that lead to it. */
export type WantedService = Pick<Descriptor, 'definition' | 'reference'>

/** Returns true if a service keeps running once it has been started. */
export function keepsRunning(description: EffectiveDescription): boolean {
  return description['idle-timeout-mins'] === 0 && description['min-instances'] >= 1
}

/**
 * Returns the services of a token that says `always-on` (rules Z1 and Z2). `wanted` must run. `kept` must not stop for
 * being idle; it includes the fallback, which runs until its successor is ready.
 *
 * @param isScheduled true while a window of the token's schedule is open or the token is held, which has the same effect
 */
export function planAlwaysOnToken(
  name: string,
  input: VersionLookup,
  isScheduled = false,
): { readonly wanted: readonly WantedService[]; readonly kept: readonly ServiceId[] } {
  const token = input.findLive(name)
  if (token === undefined || (token['always-on'] !== true && !isScheduled)) return { wanted: [], kept: [] }
  const variant = { user: input.config.oneUser, params: [] }
  const writes = [token, input.findRollout(name)?.fallback?.token ?? token]
  return {
    wanted: token.maintenance === undefined ? resolveServing(new Map([[name, token]]), variant, input) : [],
    kept: writes.flatMap(write => resolveVariant(new Map([[name, write]]), variant, input)?.serviceId ?? []),
  }
}

/** Returns the service that answers at the address of a tag which a link holds, if that version may run. */
export function planHeldTag(
  address: string,
  { findLive, findRollout, findOverrides, config }: VersionLookup,
): WantedService | undefined {
  const { oneUser } = config
  const request = { headers: new Map([['token', address]]), host: undefined, requester: oneUser }
  const resolved = resolveDescriptor({
    ...request,
    findToken: findLive,
    isOneUser: oneUser !== undefined,
    findOverrides,
    config,
  })
  return resolved.ok && refuseAddress(resolved.value, findRollout, config) === undefined ? resolved.value : undefined
}

/**
 * Returns the services that must run because this one runs, or ran before a reboot (rules Z2 to Z6): the service itself,
 * or the versions that serve in its place. `isPaused` is true if the result can change when a maintenance ends.
 */
export function planKeptService(
  definition: ServiceDefinition,
  references: readonly ServiceReference[],
  input: VersionLookup,
): { readonly wanted: readonly WantedService[]; readonly isPaused: boolean } {
  const { findLive, findRollout, config } = input
  const wanted: WantedService[] = []
  let isPaused = false
  for (const sources of keepsRunning(definition.effective) ? newestOf(references) : []) {
    const used = findWrites(sources, source => findWrite(source, input))
    const latest = findWrites(sources, ({ token }) => findLive(token))
    if (used === undefined || latest === undefined) continue
    if ([...latest.values()].some(({ maintenance }) => maintenance !== undefined)) {
      isPaused = true
      continue
    }
    const own = { serviceId: definition.id, references: [{ sources }] }
    if (computeStaleness({ ...own, findToken: findLive, findRollout, config }) === undefined)
      wanted.push({ definition, reference: sources })
    const variant = findVariant(definition, used, input)
    for (const one of variant === undefined ? [] : resolveServing(latest, variant, input))
      if (one.serviceId === definition.id || (keepsRunning(one.effective) && mayStart(one, config))) wanted.push(one)
  }
  return { wanted, isPaused }
}

/** Returns true if a kill still holds, because none of the service's tokens has been written since (rule Z7). */
export function isKillInForce(writesAtKill: readonly SourceToken[], { findLive }: VersionLookup): boolean {
  return writesAtKill.every(({ token, version }) => {
    const latest = findLive(token)
    return latest !== undefined && tokenEtag(latest) === version
  })
}

/** Returns the last reference of each combination of tokens. */
function newestOf(references: readonly ServiceReference[]): Iterable<readonly SourceToken[]> {
  return new Map(references.map(({ sources }) => [sources.map(({ token }) => token).join(), sources])).values()
}

/** Resolves the versions that get requests: the latest, its fallback if it is withdrawn, or both sides of a split. */
function resolveServing(writes: Writes, variant: Variant, input: VersionLookup): readonly Descriptor[] {
  const latest = resolveVariant(writes, variant, input)
  if (latest === undefined) return []
  const withdrawnBy = findWithdrawal(latest, input.findRollout)?.token
  const name = withdrawnBy ?? [...writes].find(([, write]) => splitsTraffic(write))?.[0]
  const write = name === undefined ? undefined : input.findRollout(name)?.fallback?.token
  const fallback = name && write && resolveVariant(new Map(writes).set(name, write), variant, input)
  return [...(withdrawnBy === undefined ? [latest] : []), ...(fallback ? [fallback] : [])]
}

/** Returns false if the version would run a command as a user who has neither written nor requested it. */
function mayStart({ runAsUserSource, effective, discovery }: Descriptor, { oneUser }: ServicesConfig): boolean {
  const user = effective['run-as-user']
  if (runAsUserSource === 'token' || user === oneUser) return true
  return discovery.records.every(({ record }) => record['last-update-user'] === user)
}
