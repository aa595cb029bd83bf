import {
  chooseScaling,
  computeEffectiveDescription,
  editableOf,
  formatHostEntry,
  hideEnv,
  hostEntriesOf,
  isWildcard,
  mergeDefaults,
  type OverridesRecord,
  type ServiceDescription,
  type ServicesConfig,
  type TokenRecord,
  type TokenVersion,
} from '@waiter/services'
import type { CertificateStatus } from '@waiter/status'
import type { HostName, Setting, Setup, Size } from '../messages.ts'

/** These parameters come first, and are shown even if they have their default values. */
const MAIN = [
  'cmd',
  'image',
  'release',
  'cpus',
  'mem',
  'concurrency-level',
  'min-instances',
  'max-instances',
  'scaling-policy',
  'health-check-url',
  'run-as-user',
  'permitted-user',
  'authentication',
]
/** Other parts of the page show these keys, or they only matter to `waiter deploy`. */
const OMITTED: ReadonlySet<string> = new Set([
  'env',
  'hosts',
  'owner',
  'version',
  'deploy-commit',
  'deploy-findings',
  'deploy-hints',
  'deploy-keys',
  'deploy-plan',
])

export interface SettingsInput {
  /** Undefined for a service without a token. */
  readonly token: TokenRecord | undefined
  /** Undefined if the token does not describe a valid service. */
  readonly core: ServiceDescription | undefined
  readonly overrides: OverridesRecord['overrides'] | undefined
  readonly config: ServicesConfig
}

/** Lists the main parameters, and every other key that is set. The values of `env` are left out for all users. */
export function describeSettings(input: SettingsInput): Pick<Setup, 'settings' | 'variables'> {
  const { token, core, overrides = {} } = input
  const written = hideEnv(token === undefined ? (core ?? {}) : (editableOf(token) as ServiceDescription))
  const layers: readonly (readonly [Setting['source'], object])[] = [
    ['override', overrides],
    ['written', written],
    ['default', defaultsOf(input)],
  ]
  const names = new Set([...MAIN, ...Object.keys({ ...written, ...overrides }).sort()])
  const settings = [...names].flatMap((name): Setting[] => {
    const [source, layer] = layers.find(([, layer]) => Object.hasOwn(layer, name)) ?? []
    const value = layer?.[name as never] as unknown
    if (source === undefined || OMITTED.has(name) || value === undefined || value === '') return []
    return [{ name, value: typeof value === 'string' ? value : JSON.stringify(value), source }]
  })
  return { settings, variables: Object.keys(written.env ?? {}).sort() }
}

function defaultsOf({ token, core, overrides, config }: SettingsInput): object {
  if (core === undefined) return {}
  const effective = computeEffectiveDescription(core, config, overrides)
  const definition = { id: '', core, effective }
  const { policy, scalesToZero } = chooseScaling({ definition, overrides, tokens: token ? [token] : [], config })
  // Unless a token names these users, they depend on who sends the request.
  const { 'run-as-user': _runner, 'permitted-user': _permitted, ...defaults } = effective
  return { ...defaults, 'scaling-policy': policy, ...(scalesToZero && { 'min-instances': 0 }) }
}

/**
 * Joins a token's addresses with their certificates. A name that a certificate serves is linked with HTTPS.
 *
 * @param urls the token's addresses, of which the first is the one to open
 */
export function describeHosts(
  token: TokenRecord,
  urls: readonly string[],
  certificates: readonly CertificateStatus[],
): readonly HostName[] {
  const certificateOf = (host: string) => certificates.find(({ name }) => name === host.toLowerCase()) ?? null
  const addresses = urls.map(url => {
    const [, host = '', path = ''] = /^\w+:\/\/([^/:]*)[^/]*(.*?)\/?$/.exec(url) ?? []
    const certificate = certificateOf(host)
    const secureOrigin = certificate?.url && new URL(certificate.url).origin
    return { name: host + path, url: secureOrigin ? secureOrigin + (path || '/') : url, certificate }
  })
  const wildcards = hostEntriesOf(token)
    .filter(({ name }) => isWildcard(name))
    .map(entry => ({ name: formatHostEntry(entry), url: null, certificate: certificateOf(entry.name) }))
  return [...addresses, ...wildcards]
}

/** Returns the size of an instance, as a version or a service describes it. */
export function describeSize(
  written: ServiceDescription & { readonly 'last-update-time'?: number },
  { overrides, config }: Pick<SettingsInput, 'overrides' | 'config'>,
): Size {
  const { mem = null, cpus = null } = { ...mergeDefaults(written, config), ...overrides }
  return { sinceMs: written['last-update-time'] ?? 0, mem, cpus }
}

export function describeReleases(versions: readonly TokenVersion[]): Setup['releases'] {
  return Object.fromEntries(
    versions.flatMap(({ etag, record }) => {
      const code = record.release ?? record.image
      return code === undefined ? [] : [[etag, code]]
    }),
  )
}
