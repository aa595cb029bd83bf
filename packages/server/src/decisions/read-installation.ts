import { existsSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { attempt } from '@waiter/base'
import { readLastLines } from '@waiter/base/node'
import { apiKeyList } from '../config/api-keys-schema.ts'
import type { Settings } from '../config/schema.ts'
import { readWatchedFile } from '../config/watched-file.ts'
import type { Installation, LoggedRequest } from './decision.ts'
import { readSettled } from './settled-file.ts'

const REQUEST_LOG = /-requests\.log(?:\.1)?$/
const LOGS_MAX = 32
const TAIL_BYTES = 2 * 1024 * 1024

/**
 * Looks at a host without changing or locking anything, because a Waiter may be running there.
 *
 * @param isCheck true if this process only checks. Under `sudo`, it then answers for the account that has run Waiter.
 */
export function readInstallation(
  settings: Settings,
  dataDirectory: string,
  roles: Installation['roles'],
  isCheck = false,
): Installation {
  let requests: readonly LoggedRequest[] | undefined
  return {
    settings,
    roles,
    isRoot: process.getuid?.() === 0 && !(isCheck && hasRunAsUser(dataDirectory)),
    isNew: isNewDataDirectory(dataDirectory),
    settled: readSettled(dataDirectory),
    listRequests: () => (requests ??= readRequests(settings['request-log'].directory ?? join(dataDirectory, 'logs'))),
    listKeyUsers: () => readKeyUsers(settings),
  }
}

/** Whether no Waiter has used this directory yet. It may still exist, for example as an empty volume. */
function isNewDataDirectory(path: string): boolean {
  return !['host.json', 'members.json'].some(name => existsSync(join(path, name)))
}

/** Whether an account other than root has written the data directory. */
function hasRunAsUser(path: string): boolean {
  return (statSync(join(path, 'members.json'), { throwIfNoEntry: false })?.uid ?? 0) !== 0
}

async function readKeyUsers({ 'authenticator-config': config }: Settings): Promise<readonly string[]> {
  if (config.kind !== 'api-keys') return []
  const { keys, 'key-files': paths } = config['api-keys']
  const key = 'authenticator-config.api-keys.key-files'
  const files = await Promise.all(paths.map(path => readWatchedFile({ path, key, schema: apiKeyList })))
  return [...keys, ...files.flat()].map(({ user }) => user)
}

function readRequests(directory: string): readonly LoggedRequest[] {
  const names = orNothing(() => readdirSync(directory)).filter(name => REQUEST_LOG.test(name))
  return names
    .slice(0, LOGS_MAX)
    .flatMap(name => orNothing(() => readLastLines(join(directory, name), TAIL_BYTES)))
    .flatMap(line =>
      orNothing(() => {
        const { path, status, principal } = JSON.parse(line) as LoggedRequest
        return [{ path, status, principal }]
      }),
    )
}

/** A log may be missing or just being rotated, and the first and last lines of its tail may be cut. */
function orNothing<Item>(read: () => readonly Item[]): readonly Item[] {
  return attempt(read) ?? []
}
