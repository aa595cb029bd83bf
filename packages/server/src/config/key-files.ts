import { statSync } from 'node:fs'
import type { ApiKey, KeySource } from '@waiter/auth'
import { attempt, type Logger } from '@waiter/base'
import { VALUE_FILE_BYTES_MAX } from './file-limits.ts'
import type { Settings } from './schema.ts'

/** The launcher has already read the file that this variable names into `keys`. */
const KEYS_VARIABLE = 'WAITER_AUTHENTICATOR_CONFIG__API_KEYS__KEYS_FILE'
/** `/status` is public, so this warning leaves the details to the log. */
const OUTDATED = 'a file of API keys cannot be used, so its earlier keys still apply; the log says why'

export interface KeyFiles extends KeySource {
  warnings(): readonly string[]
}

/**
 * Follows the API keys of the configuration and of its files. Returns undefined if no keys come from files.
 *
 * @throws WaiterError `WTR_CONFIG` if one of `key-files` is unusable
 */
export async function openKeyFiles(
  settings: Settings,
  environment: Readonly<Record<string, string | undefined>>,
  log: Logger,
  checkIntervalMs?: number,
): Promise<KeyFiles | undefined> {
  const { kind, 'api-keys': config } = settings['authenticator-config']
  if (kind !== 'api-keys') return undefined
  const named = environment[KEYS_VARIABLE]
  const ownFile = named !== undefined && canBeReadAgain(named) ? named : undefined
  if (ownFile === undefined && config['key-files'].length === 0) return undefined

  const [{ WatchedFile }, { apiKeyList }] = await Promise.all([
    import('./watched-file.ts'),
    import('./api-keys-schema.ts'),
  ])
  const common = { schema: apiKeyList, checkIntervalMs, log }
  const key = 'authenticator-config.api-keys.key-files'
  const files = await Promise.all(config['key-files'].map(path => WatchedFile.open({ ...common, path, key })))
  if (ownFile !== undefined) {
    // The limit is that of the launcher, so that a router accepts no file that would fail the next start.
    const own = { path: ownFile, key: KEYS_VARIABLE, fallback: config.keys, bytesMax: VALUE_FILE_BYTES_MAX }
    files.unshift(await WatchedFile.open({ ...common, ...own }))
  }
  const fixed = ownFile === undefined ? config.keys : []
  return {
    get current(): readonly ApiKey[] {
      const entries = [...fixed, ...files.flatMap(file => file.current)]
      return entries.map(({ user, sha256 }) => ({ principal: user, sha256 }))
    },
    onChange: listener => {
      for (const file of files) file.onChange(listener)
    },
    warnings: () => (files.some(file => file.isOutdated) ? [OUTDATED] : []),
  }
}

/** A pipe, or a file that was deleted after the start, has given its content to the launcher only. */
function canBeReadAgain(path: string): boolean {
  return attempt(() => statSync(path).isFile()) ?? false
}
