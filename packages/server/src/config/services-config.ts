import { isIPv6 } from 'node:net'
import { hostname as machineHostname } from 'node:os'
import type { AuthenticationSettings, AuthenticatorSpec } from '@waiter/auth'
import { WaiterError } from '@waiter/base'
import type { CorsSettings } from '@waiter/router'
import type { CapacityConfig } from '@waiter/scaling'
import {
  compilePattern,
  createServicesConfig,
  createUserNames,
  domainOf,
  type ServicesConfig,
  validateServicesConfig,
  worksOn,
} from '@waiter/services'
import { hostsOfService } from '@waiter/services/cluster-names'
import { ownUserName } from '../own-user.ts'
import { allowsCommands } from './login-defaults.ts'
import { listPlatforms, releaseUrlOf, routerServiceOf } from './platforms.ts'
import type { PlatformSettings } from './scheduler-schema.ts'
import type { Settings, SettingsProblem } from './schema.ts'
import { toIdentityProvider } from './to-identity-provider.ts'

/** Host names that always address Waiter's own API rather than a service. */
const LOOPBACK_NAMES = ['localhost', '127.0.0.1', '[::1]']

/**
 * Extracts the settings for the pure rules of services and tokens.
 *
 * @throws WaiterError WTR_CONFIG when defaults or profiles break those rules
 */
export function toServicesConfig(settings: Settings): ServicesConfig {
  const config = buildServicesConfig(settings)
  const valid = validateServicesConfig(config)
  if (valid.ok) return config
  throw new WaiterError(`the configuration is not valid: ${valid.error.join('; ')}`, { code: 'WTR_CONFIG' })
}

/** The parts of the configuration that break a rule of services or tokens. */
export function findServicesProblems(settings: Settings): readonly SettingsProblem[] {
  return [...findAccessProblems(settings), ...findProviderProblems(settings), ...findDescriptionProblems(settings)]
}

/** Finds access settings that would let in no users, or unintended ones. */
function findAccessProblems(settings: Settings): readonly SettingsProblem[] {
  const config = settings['authenticator-config']
  const origins = settings['cors-config'].patterns['allowed-origins']
  const problems = findPatternProblems(origins, ['cors-config', 'patterns', 'allowed-origins'])
  const key = ['authenticator-config', 'kind']
  const { keys, 'key-files': keyFiles } = config['api-keys']
  if (config.kind === 'api-keys' && keys.length + keyFiles.length === 0)
    problems.push({ key, message: 'without any key under api-keys.keys nobody gets in' })
  if (config.kind === 'trusted-header' && config['trusted-header'].addresses.length === 0)
    problems.push({ key, message: 'without any address under trusted-header.addresses nobody is believed' })
  return problems
}

function findProviderProblems({ 'authenticator-config': { kind, jwt } }: Settings): readonly SettingsProblem[] {
  const at = (...key: (string | number)[]) => ['authenticator-config', ...key]
  if (kind === 'jwt' && jwt === undefined)
    return [{ key: at('kind'), message: 'needs an identity provider under authenticator-config.jwt' }]
  if (jwt === undefined) return []
  const problems = findPatternProblems(jwt['issuer-patterns'], at('jwt', 'issuer-patterns'))
  const subject = compilePattern(jwt['subject-regex'])
  if (!subject.ok) problems.push({ key: at('jwt', 'subject-regex'), message: notAPattern(subject.error) })
  if (kind === 'one-user')
    problems.push({
      key: at('jwt'),
      message: 'is without effect with one-user, who is everybody: use `kind: jwt`, api-keys or trusted-header',
    })
  return problems
}

function findPatternProblems(patterns: readonly string[], list: readonly (string | number)[]): SettingsProblem[] {
  return patterns.flatMap((text, index) => {
    const pattern = compilePattern(text)
    return pattern.ok ? [] : [{ key: [...list, index], message: notAPattern(pattern.error) }]
  })
}

function notAPattern(problem: string): string {
  return `not a supported regular expression: it ${problem}`
}

/** Returns the addresses at which others reach this host. */
function ownAddresses({ host, 'cluster-config': { advertise } }: Settings): string[] {
  const WILDCARDS = ['0.0.0.0', '::']
  return [host, advertise].filter(one => !WILDCARDS.includes(one))
}

/** Spells a name or an address as URLs and the header `host` do: in lower case, and an IPv6 address in brackets. */
function toHostOfUrl(host: string): string {
  return (isIPv6(host) ? `[${host}]` : host).toLowerCase()
}

function findDescriptionProblems(settings: Settings): readonly SettingsProblem[] {
  const valid = validateServicesConfig(buildServicesConfig(settings))
  return valid.ok ? [] : valid.error.map(problem => locate(settings, problem))
}

function locate(settings: Settings, problem: string): SettingsProblem {
  const [, place = '', message = problem] = /^([^:\s]+): (.*)$/s.exec(problem) ?? []
  const parameter = /^[\w-]+/.exec(message)?.[0] ?? ''
  const profile = /^profiles\.(.+)$/.exec(place)?.[1]
  const mapping = /^metricGroupMappings\[(\d+)\]$/.exec(place)?.[1]
  if (profile !== undefined) return { key: ['profile-config', profile, 'defaults', parameter], message }
  if (mapping !== undefined) return { key: ['metric-group-mappings', Number(mapping)], message }
  if (place === 'token.defaults' && Object.hasOwn(settings['token-config']['token-defaults'], parameter))
    return { key: ['token-config', 'token-defaults', parameter], message }
  if (place === 'defaults') return { key: ['service-description-defaults', parameter], message }
  if (place === 'token.historyLengthMax') return { key: ['token-config', 'history-length'], message }
  if (place === 'token.defaults') return { key: ['instance-request-properties'], message }
  return { key: [], message: problem }
}

function buildServicesConfig(settings: Settings): ServicesConfig {
  const base = createServicesConfig()
  const hostnames = typeof settings.hostname === 'string' ? [settings.hostname] : settings.hostname
  const properties = settings['instance-request-properties']
  // Downloads carry a signature, so no token may have the host name to which they go.
  const releaseHosts = listPlatforms(settings).flatMap(([, one]) => URL.parse(releaseUrlOf(one) ?? '')?.hostname ?? [])
  const routerService = routerServiceOf(settings)
  const serviceHosts = routerService === undefined ? [] : hostsOfService(routerService, routerService.domain)
  const waiterHostnames = [
    ...hostnames,
    ...LOOPBACK_NAMES,
    ...ownAddresses(settings),
    ...releaseHosts,
    ...serviceHosts,
  ].map(toHostOfUrl)
  const { containers } = settings['scheduler-config']
  const machine = machineHostname().toLowerCase()
  return createServicesConfig({
    clusterName: settings['cluster-config'].name,
    servicePrefix: settings['cluster-config']['service-prefix'],
    waiterHostnames: [...new Set(waiterHostnames)],
    machineHostname: waiterHostnames.includes(machine) ? undefined : machine,
    routerService,
    objectNamespaces: Object.fromEntries(
      listPlatforms(settings).flatMap(([name, { kind, kubernetes }]) =>
        kind === 'kubernetes' ? [[name, kubernetes['object-namespaces']]] : [],
      ),
    ),
    defaults: { ...base.defaults, ...settings['service-description-defaults'] },
    isHealthCheckUrlChosen: Object.hasOwn(settings['service-description-defaults'], 'health-check-url'),
    chosenDefaults: Object.keys(settings['service-description-defaults']),
    constraints: settings['service-description-constraints'],
    resourceLimits: toCapacity(settings.scaling),
    profiles: settings['profile-config'],
    metricGroupMappings: settings['metric-group-mappings'].map(([pattern, group]) => ({ pattern, group })),
    token: {
      ...base.token,
      historyLengthMax: settings['token-config']['history-length'],
      liveTokensPerOwnerMax: settings['token-config']['limit-per-owner'],
      storedBytesPerOwnerMax: settings['token-config']['limit-bytes-per-owner'],
      defaults: {
        ...base.token.defaults,
        'queue-timeout-ms': properties['queue-timeout-ms'],
        'socket-timeout-ms': properties['initial-socket-timeout-ms'],
        'streaming-timeout-ms': properties['streaming-timeout-ms'],
        // The cast is safe, because the token defaults are validated later with the rest of these settings.
        ...(settings['token-config']['token-defaults'] as Partial<ServicesConfig['token']['defaults']>),
      },
      exclusivePromotionStartTimeMs: Date.parse(settings['token-config']['exclusive-promotion-start-time']),
      clusterByHost: lowerCaseKeys(settings['token-config']['host->cluster']),
    },
    platforms: listPlatforms(settings).map(([name]) => name),
    defaultPlatform: settings['scheduler-config']['default-platform'] ?? listPlatforms(settings)[0]?.[0],
    platformKinds: Object.fromEntries(listPlatforms(settings).map(([name, { kind }]) => [name, kind])),
    imagePlatform: imagePlatformOf(settings),
    containers: containers && { allowsCommands: allowsCommands(settings) },
    platformsWithReleases: listPlatforms(settings).flatMap(([name, one]) => (releaseUrlOf(one) ? [name] : [])),
    oneUser:
      settings['authenticator-config'].kind === 'one-user'
        ? createUserNames(trustedDomainOf(settings))(oneUserOf(settings))
        : undefined,
    hasSharedNamespaces: listPlatforms(settings).some(([, { kind }]) => kind === 'kubernetes'),
    // A token may have the fields of any platform. Each driver checks its own list again.
    extraPodFields: listPlatforms(settings).flatMap(([, { kind, kubernetes }]) =>
      kind === 'kubernetes' ? kubernetes['extra-pod-fields'] : [],
    ),
    unsupportedHeaders: properties['unsupported-headers'].map(name => name.toLowerCase().replace(/^x-waiter-/, '')),
  })
}

/** Returns the platform for images: the configured one, else the default platform if it runs images, else the first that does. */
function imagePlatformOf(settings: Settings): string | undefined {
  const { 'image-platform': chosen, 'default-platform': usual } = settings['scheduler-config']
  const names = listPlatforms(settings).flatMap(([name, { kind }]) => (runsImages(kind, settings) ? [name] : []))
  return chosen ?? names.find(name => name === usual) ?? names[0]
}

/** The user of all requests in one-user mode. */
export function oneUserOf(settings: Settings): string {
  return settings['authenticator-config']['one-user']['run-as-user'] ?? ownUserName()
}

/** Returns the domain that users' names drop. The one user has no namesakes, so that user's domain needs no setting. */
export function trustedDomainOf(settings: Settings): string | undefined {
  const { kind, 'trusted-domain': chosen } = settings['authenticator-config']
  if (chosen !== undefined) return chosen === 'none' ? undefined : chosen
  return kind === 'one-user' ? domainOf(oneUserOf(settings)) : undefined
}

/** The router's settings for authentication. */
export function toAuthentication(settings: Settings, clusterSecrets: readonly string[]): AuthenticationSettings {
  const config = settings['authenticator-config']
  return {
    authenticator: toAuthenticator(settings),
    oneUser: oneUserOf(settings),
    identityProvider: config.jwt && toIdentityProvider(config.jwt, trustedDomainOf(settings)),
    secrets: clusterSecrets,
    clusterName: settings['cluster-config'].name,
    cookie: { maxAgeSecs: config.cookie['max-age-secs'], sameSite: config.cookie['same-site'] },
  }
}

function toAuthenticator(settings: Settings): AuthenticatorSpec {
  const config = settings['authenticator-config']
  switch (config.kind) {
    case 'one-user':
      return {
        kind: 'one-user',
        principal: oneUserOf(settings),
        allowsRemoteAccess: config['one-user']['allow-remote-access'],
      }
    case 'api-keys':
      return {
        kind: 'api-keys',
        keys: config['api-keys'].keys.map(({ user, sha256 }) => ({ principal: user, sha256 })),
      }
    case 'trusted-header': {
      const { header, addresses, 'secret-sha256': digest } = config['trusted-header']
      return { kind: 'trusted-header', header, addresses, ...(digest && digest !== 'none' && { secretSha256: digest }) }
    }
    case 'jwt':
      return { kind: 'jwt' }
  }
}

export function toCors(settings: Settings): CorsSettings {
  const config = settings['cors-config']
  const policy =
    config.kind === 'patterns'
      ? { kind: config.kind, allowedOrigins: config.patterns['allowed-origins'] }
      : { kind: config.kind }
  return { policy, exposedHeaders: config['exposed-headers'], maxAgeSecs: config['max-age'] }
}

function lowerCaseKeys(record: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key.toLowerCase(), value]))
}

/** Converts `scaling.capacity` and `scaling.quotas`. Returns undefined if they set no limit and no weight. */
export function toCapacity({ capacity, quotas }: Settings['scaling']): CapacityConfig | undefined {
  const users = Object.entries(quotas)
  if (capacity.cpus === undefined && capacity.mem === undefined && users.length === 0) return undefined
  const toLimit = ({ cpus = Number.POSITIVE_INFINITY, mem = Number.POSITIVE_INFINITY }: typeof capacity) => ({
    cpus,
    memMb: mem,
  })
  return {
    capacity: toLimit(capacity),
    quotas: new Map(users.map(([user, quota]) => [user, { ...toLimit(quota), weight: quota.weight ?? 1 }])),
  }
}

/** Whether a platform of this kind runs services with an `image`. */
export function runsImages(kind: PlatformSettings['kind'], settings: Settings): boolean {
  return kind === 'process' ? settings['scheduler-config'].containers !== undefined : worksOn('image', kind)
}
