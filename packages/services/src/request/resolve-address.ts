import { err, ok, quoteWord, type Result } from '@waiter/base'
import { computeEffectiveDescription } from '../description/effective-description.ts'
import { markPinned, pinToken } from '../description/pinned-version.ts'
import { SECRETS_ID_VARIABLE } from '../description/private-service.ts'
import { computeServiceId } from '../description/service-id.ts'
import { stopsBeforeStart } from '../description/single-instance.ts'
import { listKeptPaths } from '../keys/checks/automatic-keys.ts'
import type { SourceToken, TokenRecord } from '../model/token.ts'
import { ACCESS_PARAMETERS, type AddressedVersion, isOpenVersion } from '../tokens/addressed-version.ts'
import type { DiscoveredToken, Discovery } from '../tokens/discovery.ts'
import { tokenEtag } from '../tokens/token-etag.ts'
import { formatIsoTime } from '../values/iso-time.ts'
import { canonicalJson } from '../values/json.ts'
import type { Descriptor, DescriptorError } from './descriptor.ts'
import { RAW_SERVICE_ID_PREFIX, replaceRecord } from './discover-service.ts'
import type { ResolveInput } from './resolve-input.ts'

/** Resolves the tokens of a discovery, whatever version it names. */
type ResolveTokens = (discovery: Discovery, input: ResolveInput) => Result<Descriptor, DescriptorError>

/**
 * Resolves a request that names a version. All that decides who may call comes from the token as it is at present, and
 * only the service comes from the version.
 */
export function resolveAddress(
  discovery: Discovery & { readonly version: AddressedVersion },
  given: ResolveInput,
  resolveTokens: ResolveTokens,
): Result<Descriptor, DescriptorError> {
  const { version } = discovery
  const present = discovery.records[0]!
  const headers = new Map(given.headers)
  if (version.place === 'version') headers.delete('version')
  const input = { ...given, headers }
  const latest = resolveTokens(discovery, input)
  if (!latest.ok) return latest
  if (version.found === undefined) return err(versionGone(present, version))
  const { found } = version
  const isOpen = isOpenVersion(found)
  if (found.isLatest && !isOpen) return latest
  const { config, findOverrides } = input
  // A profile of the version may permit other users than the present one does.
  const permitted = { 'permitted-user': latest.value.effective['permitted-user'] }
  const record = { ...pinToken(present.record, found.write, config), ...permitted }
  const unmarked = resolveTokens(replaceRecord(discovery, record, config), input)
  if (!unmarked.ok) return found.isLatest ? latest : unmarked
  const ordinary = resolveTokens(replaceRecord(discovery, found.write as TokenRecord, config), input)
  const core = markPinned(unmarked.value.core, found, ordinary.ok ? ordinary.value.serviceId : undefined)
  const id = computeServiceId(core, config.servicePrefix)
  const definition = { id, core, effective: computeEffectiveDescription(core, config, findOverrides?.(id)) }
  // With a reference to the token, the leader would take the service for a superseded version.
  const raw = { token: RAW_SERVICE_ID_PREFIX + id, version: '' }
  const pinned = withService(latest.value, { ...unmarked.value, definition }, raw)
  const hasStandIn =
    isOpen && ordinary.ok && !stopsBeforeStart(present.record, config) && isInterchangeable(ordinary.value, pinned)
  if (!hasStandIn) return found.isLatest ? latest : ok(pinned)
  if (found.isLatest) return ok({ ...latest.value, standIn: pinned })
  // With the present etag, the leader would take the former service for the latest one again.
  const former = withService(latest.value, ordinary.value, { token: present.token, version: tokenEtag(found.write) })
  return ok({ ...pinned, standIn: former })
}

function withService(
  latest: Descriptor,
  { definition, authorizationMode }: Descriptor,
  source: SourceToken,
): Descriptor {
  const { id, core, effective } = definition
  return { ...latest, serviceId: id, core, effective, definition, authorizationMode, reference: [source] }
}

/** Returns true if two services of a version have the same users, secrets and files. */
function isInterchangeable(...services: readonly [Descriptor, Descriptor]): boolean {
  const [one, other] = services.map(({ effective }) =>
    canonicalJson([
      ...ACCESS_PARAMETERS.map(key => effective[key] ?? null),
      effective.env?.[SECRETS_ID_VARIABLE] ?? null,
      effective['data-directory'] === true,
      listKeptPaths(effective),
    ]),
  )
  return one === other
}

function versionGone({ token }: DiscoveredToken, { selector, ended }: AddressedVersion): DescriptorError {
  const what =
    ended === undefined
      ? `${token} has no version ${selector}. Without a tag, a version goes when it leaves the token's history.`
      : `The tag ${selector} of ${token} ${ended.cause === 'expired' ? 'expired' : 'was removed'} at ${formatIsoTime(ended.time)}.`
  return {
    kind: 'version-gone',
    status: 404,
    message: `${what} See: waiter history ${quoteWord(token)}`,
    errorClass: 'waiter.VersionUnknown',
    details: { token, version: selector },
  }
}
