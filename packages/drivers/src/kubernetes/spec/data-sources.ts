import type { DataSource, EffectiveDescription } from '@waiter/services'

/** The fields that `secrets` and `config-maps` add to a pod and to its container. */
export interface DataFields {
  readonly env: object[]
  readonly envFrom: object[]
  readonly volumeMounts: object[]
  readonly volumes: object[]
}

/**
 * Renders references to Secrets and ConfigMaps. The kubelet reads their data, so Waiter needs no permission to read
 * Secrets.
 */
export function renderDataSources(effective: EffectiveDescription): DataFields {
  const fields: DataFields = { env: [], envFrom: [], volumeMounts: [], volumes: [] }
  for (const source of effective['config-maps'] ?? []) add(fields, 'configMap', source)
  for (const source of effective.secrets ?? []) add(fields, 'secret', source)
  return fields
}

function add(fields: DataFields, kind: 'configMap' | 'secret', { name, key, env, path }: DataSource): void {
  if (path !== undefined) {
    const volume = `waiter-data-${fields.volumes.length}`
    // Name the key in `items`, so that a misspelt key fails the mount instead of appearing as an empty directory.
    const items = key === undefined ? undefined : [{ key, path: key }]
    fields.volumes.push({ name: volume, [kind]: { [kind === 'secret' ? 'secretName' : 'name']: name, items } })
    fields.volumeMounts.push({ name: volume, mountPath: path, subPath: key, readOnly: true })
  } else if (key !== undefined) fields.env.push({ name: env, valueFrom: { [`${kind}KeyRef`]: { name, key } } })
  else fields.envFrom.push({ [`${kind}Ref`]: { name } })
}
