import { chooseClusters, clusterAt, clusterNamed } from './config/choose-clusters.ts'
import type { CliConfig, Cluster, Credentials, HttpSettings } from './config/cluster.ts'
import { loadConfig } from './config/load-config.ts'
import { findNetrcLogin } from './config/netrc.ts'
import { cliError } from './errors.ts'
import { chooseProxy } from './http/choose-proxy.ts'
import { createClient } from './http/client.ts'
import { labelOf } from './http/problems.ts'
import { WaiterApi } from './http/waiter-api.ts'
import type { Io } from './io.ts'
import { type Format, renderData } from './output/format.ts'
import { isOn } from './yes-or-no.ts'

/** The flags that every command accepts, before or after its name. */
export interface GlobalOptions {
  readonly cluster?: string
  readonly url?: string
  readonly config?: string
  readonly verbose?: boolean
  readonly original?: boolean
}

/** Flags of commands that have machine-readable output. */
export interface FormatOptions {
  readonly json?: boolean
  readonly yaml?: boolean
}

/** The I/O, configuration and cluster clients that a command uses. */
export interface CommandContext {
  readonly io: Io
  readonly config: CliConfig
  /** One client for each selected cluster. There is at least one. */
  readonly apis: readonly WaiterApi[]
  /** Connects with the key of a login to the cluster's URL, else with the credentials of the configuration. */
  readonly connect: (cluster: Cluster) => WaiterApi
  /** Connects with exactly these credentials. */
  readonly connectAs: (cluster: Cluster, credentials: Credentials | undefined) => WaiterApi
  /**
   * Set by `--original` or `WAITER_ORIGINAL`. The CLI then behaves like that of Two Sigma's original Waiter, wherever
   * that differs from this CLI's release 0.1.0.
   */
  readonly isOriginal: boolean
  /** The flags that have chosen the clusters. A command that is printed for pasting repeats them. */
  readonly clusterFlags: readonly string[]
}

/**
 * Reads the configuration and creates the cluster clients, without sending a request.
 *
 * @param http replaces the configured time-outs and retries
 */
export async function createContext(io: Io, options: GlobalOptions, http?: HttpSettings): Promise<CommandContext> {
  const config = await loadConfig(options.config, io)
  const trace = options.verbose === true ? (line: string) => io.err(`waiter: ${line}`) : () => undefined
  const connectAs = (configured: Cluster, credentials: Credentials | undefined): WaiterApi => {
    const cluster = { ...configured, credentials, proxy: chooseProxy(configured.url, io.environment) }
    return new WaiterApi(createClient({ cluster, http: http ?? config.http, trace }))
  }
  const connect = (cluster: Cluster): WaiterApi => {
    const key = config.logins.find(({ url }) => url === cluster.url)?.key
    if (key !== undefined) return connectAs(cluster, { kind: 'bearer', key })
    return connectAs(cluster, cluster.credentials ?? findNetrcLogin(io, cluster.url))
  }
  const { WAITER_URL: url = '' } = io.environment
  // Flags take precedence over `WAITER_URL`. `--config` does so only if the file lists clusters.
  const isNamed = (options.url ?? options.cluster) !== undefined || (options.config !== undefined && config.hasClusters)
  const clusters = isNamed || url === '' ? chooseClusters(config, options) : [clusterAt(config, url, 'WAITER_URL')]
  const clusterFlags = (['config', 'cluster', 'url'] as const).flatMap(flag => {
    const value = options[flag]
    return value === undefined ? [] : [`--${flag}`, value]
  })
  const isOriginal = wantsOriginal(io, options)
  return { io, config, apis: clusters.map(connect), connect, connectAs, isOriginal, clusterFlags }
}

export function wantsOriginal({ environment }: Io, { original }: GlobalOptions): boolean {
  return original === true || isOn(environment['WAITER_ORIGINAL'])
}

/** Restricts the context to clusters given by URL or configured name. An empty list keeps all of them. */
export function restrictTo(context: CommandContext, names: readonly string[]): CommandContext {
  const { config, connect } = context
  if (names.length === 0) return context
  const clusters = names.map(name => findCluster(config, name))
  if (new Set(clusters.map(({ url }) => url)).size < clusters.length)
    throw cliError('usage', 'a cluster is named twice')
  return { ...context, apis: clusters.map(connect) }
}

/** Finds a cluster by name or URL. A configured cluster's credentials are sent only to its own URL. */
function findCluster(config: CliConfig, name: string): Cluster {
  const known = clusterNamed(config, name)
  if (known !== undefined) return known
  const cluster = clusterAt(config, name, '--url')
  return [...config.clusters, ...config.disabled].find(one => one.url === cluster.url) ?? cluster
}

export function formatOf({ json, yaml }: FormatOptions): Format {
  if (json === true && yaml === true) throw cliError('usage', 'give either --json or --yaml, not both')
  return json === true ? 'json' : yaml === true ? 'yaml' : 'text'
}

/** Prints machine-readable output. */
export async function print(io: Io, data: unknown, format: 'json' | 'yaml'): Promise<void> {
  io.out(await renderData(data, format))
}

/** One cluster's response or error. */
export interface ClusterAnswer<T> {
  readonly api: WaiterApi
  readonly value: T
}

/** Prints each cluster's response under the name of that cluster. */
export async function printAnswers(
  io: Io,
  answers: readonly ClusterAnswer<unknown>[],
  format: 'json' | 'yaml',
): Promise<void> {
  await print(io, { clusters: Object.fromEntries(answers.map(({ api, value }) => [api.cluster.name, value])) }, format)
}

/**
 * Queries all clusters in parallel. Unreachable ones are reported and skipped. If all are unreachable, the command
 * fails with the last error.
 */
export async function askAll<T>(
  { io, apis }: CommandContext,
  ask: (api: WaiterApi) => Promise<T>,
): Promise<{ readonly answers: readonly ClusterAnswer<T>[]; readonly hasFailed: boolean }> {
  const settled = await Promise.allSettled(apis.map(ask))
  const answers: ClusterAnswer<T>[] = []
  const reasons: unknown[] = []
  for (const [index, outcome] of settled.entries()) {
    if (outcome.status === 'fulfilled') answers.push({ api: apis[index] as WaiterApi, value: outcome.value })
    else reasons.push(outcome.reason)
  }
  if (answers.length === 0) throw reasons.at(-1)
  for (const reason of reasons) io.err(`waiter: ${(reason as Error).message}`)
  return { answers, hasFailed: reasons.length > 0 }
}

/** Returns the result of the only cluster that has one, or undefined if none has. */
export function onlyOne<T extends { readonly api: WaiterApi }>(
  found: readonly T[],
  what: string,
  hint = '',
): T | undefined {
  if (found.length <= 1) return found[0]
  const names = found.map(({ api }) => labelOf(api.cluster)).join(', ')
  throw cliError('notDone', `${what} exists in ${names}; say which with --cluster NAME${hint}`)
}

const NAME_A_CLUSTER = 'say which cluster with --cluster NAME or --url URL'

/** Returns the only selected cluster. Commands that change a whole cluster need exactly one. */
export function onlyCluster({ apis }: CommandContext, refusal = NAME_A_CLUSTER): WaiterApi {
  const [api, ...others] = apis
  if (api !== undefined && others.length === 0) return api
  throw cliError('usage', refusal)
}
