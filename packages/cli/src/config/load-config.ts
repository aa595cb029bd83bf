import { MS_PER_SECOND } from '@waiter/base'
import { cliError } from '../errors.ts'
import { type CliConfig, type Cluster, type Credentials, type HttpSettings, LOCAL_URL } from './cluster.ts'
import { parseClusterUrl } from './cluster-url.ts'
import { type ConfigIo, readConfigFiles } from './config-files.ts'
import type { AuthSection, ConfigFile } from './config-schema.ts'
import { readLogins } from './logins.ts'

/**
 * The highest retry count that a user may configure. The delay doubles with each retry, so ten already take over three
 * minutes.
 */
const RETRIES_MAX = 10
const TIMEOUT_S_MAX = 3_600

const HTTP_DEFAULTS: HttpSettings = { retries: 2, connectTimeoutMs: 3_050, readTimeoutMs: 20_000 }

const LOCAL = { name: 'local', url: LOCAL_URL }

/**
 * Reads `--config FILE`, else `./.waiter.json`, else `~/.waiter.json`, on top of the site's file. If no clusters are
 * configured, the command uses the Waiter of the latest login, else the local one. `--config` turns logins off, so
 * that the file alone says where its credentials go.
 *
 * @throws WaiterError that names the file and key, but never quotes a value, which may be a password
 */
export async function loadConfig(wanted: string | undefined, io: ConfigIo): Promise<CliConfig> {
  const { file, config = {} } = (await readConfigFiles(wanted, io)) ?? {}
  const credentials = toCredentials(config.http?.auth)
  const { clusters, 'additional-clusters': additional } = config
  const hasClusters = clusters !== undefined || additional !== undefined
  const logins = wanted === undefined ? readLogins(io) : []
  const { url = LOCAL_URL } = logins[0] ?? {}
  const chosen =
    hasClusters || url === LOCAL_URL
      ? toClusters(file, hasClusters ? [...(additional ?? []), ...(clusters ?? [])] : [LOCAL], credentials)
      : toClusters(file, [{ name: url, url }], undefined)
  return { http: toHttp(config.http), ...chosen, hasClusters, logins, credentials, file }
}

function toHttp(http: ConfigFile['http']): HttpSettings {
  const toMs = (seconds: number | undefined) => seconds && Math.min(seconds, TIMEOUT_S_MAX) * MS_PER_SECOND
  return {
    retries: Math.min(http?.retries ?? HTTP_DEFAULTS.retries, RETRIES_MAX),
    connectTimeoutMs: toMs(http?.['connect-timeout']) ?? HTTP_DEFAULTS.connectTimeoutMs,
    readTimeoutMs: toMs(http?.['read-timeout']) ?? HTTP_DEFAULTS.readTimeoutMs,
  }
}

function toClusters(
  file: string | undefined,
  entries: NonNullable<ConfigFile['clusters']>,
  shared: Credentials | undefined,
): Pick<CliConfig, 'clusters' | 'disabled'> {
  const clusters: Cluster[] = []
  const disabled: Cluster[] = []
  for (const entry of entries) {
    const { name, auth, 'default-for-create': isDefaultForCreate = false, 'sync-group': syncGroup } = entry
    const url = parseClusterUrl(entry.url)
    if (!url.ok && entry.disabled) continue
    if (!url.ok) throw cliError('config', `${file}: url of cluster ${name} ${url.error}`)
    const cluster = { name, url: url.value, credentials: toCredentials(auth) ?? shared, isDefaultForCreate, syncGroup }
    if (entry.disabled) disabled.push(cluster)
    else if (clusters.some(other => other.name === name))
      throw cliError('config', `${file}: two clusters are named ${name}`)
    else clusters.push(cluster)
  }
  return { clusters, disabled }
}

function toCredentials(auth: AuthSection | undefined): Credentials | undefined {
  if (auth === undefined) return undefined
  return auth.type === 'basic' ? { ...auth.basic, kind: 'basic' } : { ...auth.bearer, kind: 'bearer' }
}
