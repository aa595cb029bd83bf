import type { ServiceId } from '@waiter/base'
import type { ServicesConfig } from '../config.ts'
import type { ServiceOverrides } from '../description/effective-description.ts'
import type { ServiceDefinition } from '../model/description.ts'
import { type PreviousToken, type SourceToken, type TokenRecord, writesOf } from '../model/token.ts'
import type { Descriptor } from '../request/descriptor.ts'
import { resolveDescriptor } from '../request/resolve-descriptor.ts'
import { tokenEtag } from '../tokens/token-etag.ts'
import type { FindRollout } from '../versions/rollout-record.ts'

export interface VersionLookup {
  /** Returns undefined if the token is deleted or absent. */
  readonly findLive: (name: string) => TokenRecord | undefined
  readonly findRollout: FindRollout
  readonly findOverrides: (serviceId: ServiceId) => ServiceOverrides | undefined
  readonly config: ServicesConfig
}

/** The parts of a request, besides its tokens, that select a service. */
export interface Variant {
  readonly user: string | undefined
  /** The `x-waiter-param-*` values by name. */
  readonly params: readonly (readonly [name: string, value: string])[]
}

/** Token writes by name, in the order in which a request names them. */
export type Writes = ReadonlyMap<string, PreviousToken>

/**
 * Returns the id of the service that would get this service's requests if the token went back to its fallback. Returns
 * undefined if headers other than `x-waiter-param-*` are part of the description.
 */
export function findFallbackId(
  definition: ServiceDefinition,
  { sources, token }: { readonly sources: readonly SourceToken[]; readonly token: string },
  input: VersionLookup,
): ServiceId | undefined {
  const fallback = input.findRollout(token)?.fallback?.token
  const used = findWrites(sources, source => findWrite(source, input))
  const variant = used && findVariant(definition, used, input)
  return fallback && variant && resolveVariant(new Map(used).set(token, fallback), variant, input)?.serviceId
}

export function findWrites(
  sources: readonly SourceToken[],
  find: (source: SourceToken) => PreviousToken | undefined,
): Writes | undefined {
  const writes = new Map<string, PreviousToken>()
  for (const source of sources) {
    const write = find(source)
    if (write === undefined) return undefined
    writes.set(source.token, write)
  }
  return writes
}

/** Finds a write by its etag. Writes from before a deletion of the token are not found. */
export function findWrite({ token, version }: SourceToken, input: VersionLookup): PreviousToken | undefined {
  const record = input.findRollout(token)
  const recorded = [record?.latest, record?.fallback].find(one => one?.etags.includes(version))
  return recorded?.token ?? writesOf(input.findLive(token)).find(write => tokenEtag(write) === version)
}

/** Reconstructs the request that led to a service. Returns undefined if other headers were part of its description. */
export function findVariant({ id, core }: ServiceDefinition, used: Writes, input: VersionLookup): Variant | undefined {
  const ownEnv: Readonly<Record<string, string>> = Object.assign({}, ...[...used.values()].map(({ env }) => env))
  const params = Object.entries(core.env ?? {}).filter(
    ([name, value]) => core['allowed-params']?.includes(name) && value !== ownEnv[name],
  )
  const variant = { user: core['run-as-user'], params }
  return resolveVariant(used, variant, input)?.serviceId === id ? variant : undefined
}

export function resolveVariant(
  writes: Writes,
  { user, params }: Variant,
  input: VersionLookup,
): Descriptor | undefined {
  const resolved = resolveDescriptor({
    headers: new Map([
      ['token', [...writes.keys()].join(',')],
      ...params.map(([name, value]) => [`param-${name.toLowerCase()}`, value] as const),
    ]),
    host: undefined,
    findToken: name => writes.get(name) as TokenRecord | undefined,
    requester: user,
    isOneUser: input.config.oneUser !== undefined,
    findOverrides: input.findOverrides,
    config: input.config,
  })
  return resolved.ok ? resolved.value : undefined
}
