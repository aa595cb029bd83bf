import type { ServicesConfig } from '@waiter/services'
import { parseRouterService } from '@waiter/services/cluster-names'
import type { PlatformSettings } from './scheduler-schema.ts'
import type { Settings, SettingsProblem } from './schema.ts'

/** Returns the URL from which a platform's pods or tasks download releases, if it has one. */
export function releaseUrlOf(platform: PlatformSettings): string | undefined {
  return platform.kind === 'process' ? undefined : platform[platform.kind]['release-url']
}

/** The configured platforms by name. Without `platforms` there is one, named after its kind. */
export function listPlatforms({ 'scheduler-config': config }: Settings): readonly [string, PlatformSettings][] {
  const named = Object.entries(config.platforms)
  return named.length > 0 ? named : [[config.kind, config]]
}

/** Whether instances can run on Waiter's own hosts. */
export function usesOwnHosts(settings: Settings): boolean {
  return listPlatforms(settings).some(([, { kind }]) => kind === 'process')
}

/** Returns the Kubernetes Service in front of the routers, if a platform names it. */
export function routerServiceOf(settings: Settings): ServicesConfig['routerService'] {
  const [, { kubernetes } = {}] = listPlatforms(settings).find(([, one]) => hasRouterService(one)) ?? []
  const service = parseRouterService(kubernetes?.['router-service'] ?? '')
  const tokenNamespace = kubernetes?.['dns-names'] ? kubernetes['dns-namespace'] : undefined
  const insideName = kubernetes?.['dns-service']
  return service && { ...service, tokenNamespace, ...(insideName !== undefined && { insideName }) }
}

function hasRouterService({ kind, kubernetes }: PlatformSettings): boolean {
  return kind === 'kubernetes' && kubernetes['router-service'] !== undefined
}

/** Finds errors that involve several keys, which the schema cannot detect. */
export function findPlatformProblems(settings: Settings): readonly SettingsProblem[] {
  const config = settings['scheduler-config']
  const platforms = listPlatforms(settings)
  const names = platforms.map(([name]) => name)
  const problems: SettingsProblem[] = []
  const report = (path: readonly string[], message: string): void => {
    problems.push({ key: ['scheduler-config', ...path], message })
  }
  if (config.kind !== 'process' && Object.keys(config.platforms).length > 0)
    report(['kind'], 'cannot be combined with platforms; move it and its section into an entry of platforms')
  for (const key of ['default-platform', 'image-platform'] as const) {
    const name = config[key]
    if (name !== undefined && !names.includes(name))
      report([key], `no platform has this name; use one of: ${names.join(', ')}`)
  }
  if (config.containers !== undefined && !platforms.some(([, { kind }]) => kind === 'process'))
    report(['containers'], "needs Waiter's own hosts as a platform; add an entry with kind: process to platforms")
  const nameByTarget = new Map<string, string>()
  for (const [name, platform] of platforms) {
    const { kind } = platform
    const target = JSON.stringify([kind, kind === 'process' ? null : platform[kind]])
    const twin = nameByTarget.get(target)
    if (twin !== undefined) report(['platforms', name], `has the same settings as ${twin}; remove one of them`)
    nameByTarget.set(target, name)
    if (kind !== 'kubernetes') continue
    const section = platform === config ? ['kubernetes'] : ['platforms', name, 'kubernetes']
    const dnsProblem = findDnsProblem(platform.kubernetes)
    if (dnsProblem !== undefined) report([...section, 'dns-names'], dnsProblem)
    const [first] = platforms.find(([, one]) => hasRouterService(one)) ?? []
    if (hasRouterService(platform) && first !== name)
      report(
        [...section, 'router-service'],
        `the platform ${first} has one already; keep it only where the routers run`,
      )
  }
  return problems
}

/**
 * A pod looks up each host among the Services of its own namespace first. So the names that users choose must be in a
 * namespace without pods, or the token `db` would get the traffic that other users send to `db`. With CoreDNS before
 * 1.11.1, the token `com` would even get that for `example.com`.
 */
function findDnsProblem(kubernetes: PlatformSettings['kubernetes']): string | undefined {
  if (!kubernetes['dns-names']) return undefined
  const keys = ['router-service', 'namespace', 'dns-namespace'] as const
  const missing = keys.filter(key => kubernetes[key] === undefined)
  if (missing.length > 0) return `needs ${missing.join(' and ')} in the same section`
  const withPods = [kubernetes.namespace, parseRouterService(kubernetes['router-service'] ?? '')?.namespace]
  if (!withPods.includes(kubernetes['dns-namespace'])) return undefined
  return 'needs a dns-namespace without pods; choose one that is neither namespace nor that of router-service'
}

/** The defaults of `capacity-wait-secs`. A cluster may add a node within minutes, but nobody adds quota. */
export const NODE_WAIT_SECS = 900
export const QUOTA_WAIT_SECS = 5
