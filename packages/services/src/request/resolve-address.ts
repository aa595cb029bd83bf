import { err, ok, quoteWord, type Result } from '@waiter/base'
import { computeEffectiveDescription } from '../description/effective-description.ts'
import { markPinned, pinToken } from '../description/pinned-version.ts'
import { computeServiceId } from '../description/service-id.ts'
import type { TokenRecord } from '../model/token.ts'
import type { AddressedVersion } from '../tokens/addressed-version.ts'
import type { DiscoveredToken, Discovery } from '../tokens/discovery.ts'
import { formatIsoTime } from '../values/iso-time.ts'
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
  if (version.found.isLatest) return latest
  const { config, findOverrides } = input
  // A profile of the version may permit other users than the present one does.
  const permitted = { 'permitted-user': latest.value.effective['permitted-user'] }
  const record = { ...pinToken(present.record, version.found.write, config), ...permitted }
  const pinned = resolveTokens(replaceRecord(discovery, record, config), input)
  if (!pinned.ok) return pinned
  const ordinary = resolveTokens(replaceRecord(discovery, version.found.write as TokenRecord, config), input)
  const core = markPinned(pinned.value.core, version.found, ordinary.ok ? ordinary.value.serviceId : undefined)
  const id = computeServiceId(core, config.servicePrefix)
  const effective = computeEffectiveDescription(core, config, findOverrides?.(id))
  return ok({
    ...latest.value,
    serviceId: id,
    core,
    effective,
    definition: { id, core, effective },
    // With a reference to the token, the leader would take the service for a superseded version.
    reference: [{ token: RAW_SERVICE_ID_PREFIX + id, version: '' }],
    authorizationMode: pinned.value.authorizationMode,
  })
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
