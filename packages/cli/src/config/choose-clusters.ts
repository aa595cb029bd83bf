import { cliError } from '../errors.ts'
import type { CliConfig, Cluster } from './cluster.ts'
import { parseClusterUrl } from './cluster-url.ts'

/** Selects the clusters for a command: `--url`, else `--cluster`, else all configured ones. */
export function chooseClusters(
  config: CliConfig,
  wanted: { readonly cluster?: string | undefined; readonly url?: string | undefined },
): readonly Cluster[] {
  const { cluster: name, url } = wanted
  if (name !== undefined && url !== undefined) throw cliError('usage', 'give either --cluster or --url, not both')
  if (url !== undefined) return [clusterAt(config, url, '--url')]
  if (name === undefined && config.clusters.length === 0)
    throw cliError('config', `You must specify at least one cluster. ${config.file} names none that is not disabled.`)
  if (name === undefined) return config.clusters
  const found = clusterNamed(config, name)
  if (found !== undefined) return [found]
  const names = [...config.clusters, ...config.disabled].map(cluster => cluster.name).join(', ')
  throw cliError('usage', `there is no cluster named ${JSON.stringify(name)}; configured: ${names}`)
}

export function clusterNamed({ clusters, disabled }: CliConfig, name: string): Cluster | undefined {
  return (
    clusters.find(cluster => cluster.name === name) ??
    [...clusters, ...disabled].find(cluster => cluster.name.toLowerCase() === name.toLowerCase())
  )
}

/** @param source the flag or variable that supplied the URL, for error messages */
export function clusterAt({ credentials }: CliConfig, url: string, source: string): Cluster {
  const parsed = parseClusterUrl(url)
  if (!parsed.ok) throw cliError('usage', `${source} ${parsed.error}`)
  return { name: parsed.value, url: parsed.value, credentials, isDefaultForCreate: false }
}
