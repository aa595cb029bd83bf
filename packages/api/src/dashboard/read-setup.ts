import { describeHosts, describeReleases, describeSettings, describeSize, type Setup } from '@waiter/dashboard'
import { descriptionKey, listVersions, resolveVersion } from '@waiter/services'
import type { StatusRow } from '@waiter/status'
import type { ApiParts } from '../api-context.ts'
import { urlsOfToken } from '../token-url.ts'

/** Describes a token's latest version, or a service without a token, for a viewer who reaches the API at `baseUrl`. */
export async function readSetup(parts: ApiParts, { name, kind }: StatusRow, baseUrl: string): Promise<Setup> {
  const { services: config, entitlements, acme } = parts.options
  const overridesOf = (id: string | undefined) => (id === undefined ? undefined : parts.overrides.find(id)?.overrides)
  const token = kind === 'token' ? parts.tokens.find(name)?.record : undefined
  if (token === undefined) {
    if (kind === 'service' && parts.descriptions.find(name) === undefined) await parts.descriptions.learn(name)
    const core = parts.descriptions.find(name)
    const overrides = overridesOf(name)
    const sizes = core === undefined ? [] : [describeSize(core, { overrides, config })]
    return { ...describeSettings({ token, core, overrides, config }), sizes, hosts: [], releases: {} }
  }
  const context = { token: name, requester: token.owner, config, entitlements }
  const resolved = resolveVersion(token, context)
  const service = resolved.ok ? resolved.value : undefined
  const rollout = parts.rollouts.find(name, token)
  const versions = listVersions(token, rollout, context)
  const withdrawn = new Set(rollout?.withdrawn?.map(({ key }) => key))
  const urls = urlsOfToken(parts, name, baseUrl)
  return {
    ...describeSettings({ token, core: service?.core, overrides: overridesOf(service?.serviceId), config }),
    sizes: versions
      .filter(({ record }) => !withdrawn.has(descriptionKey(record)))
      .map(({ record, serviceId }) => describeSize(record, { overrides: overridesOf(serviceId), config })),
    hosts: describeHosts(token, urls, acme?.describeToken(name) ?? []),
    releases: describeReleases(versions),
  }
}
