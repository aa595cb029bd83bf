import { hostEntriesOf, tokenUrls } from '@waiter/services'
import { isMap, type JsonObject, type JsonValue, mergeDeep } from '../documents/json-document.ts'
import { withoutSystemKeys } from '../documents/system-keys.ts'
import type { Plan } from './plan.ts'
import { quoteWord } from './shell.ts'

export interface BodyInput {
  readonly token: string
  readonly plan: Plan
  /** The token keys of `waiter-app.yaml`. */
  readonly fileKeys: JsonObject
  /** The token as it is stored. Empty for a new token. */
  readonly stored: JsonObject
  readonly user: string
  readonly routerUrl: string
}

/** The path of the static server in a release. */
export const STATIC_SERVER = '.waiter/serve.mjs'

/** The maps whose entries are kept or removed one by one. Other values are replaced as a whole. */
const MERGED_MAPS = ['env', 'metadata']
/** The token key that lists the keys which the folder has set. It is no service parameter, so it restarts nothing. */
const RECORD = 'deploy-keys'
/**
 * The keys that keep their last value when they leave the file. `--init` writes most of them, and its file must describe
 * the same service as no file.
 */
const UNRECORDED = [
  'concurrency-level',
  'cpus',
  'env.NODE_ENV',
  'grace-period-secs',
  'mem',
  'owner',
  'termination-grace-period-secs',
  'version',
]

/**
 * Computes the token to write, without `release` and the default `version`. The folder wins over the stored token, and
 * the stored token over the defaults. A key that the folder set at the last deployment, and does not set now, is removed.
 */
export function composeBody({ token, plan, fileKeys, stored, user, routerUrl }: BodyInput): JsonObject {
  const { release: _release, version: _version, ...kept } = withoutFolderKeys(withoutSystemKeys(stored))
  const wanted = { ...kept, ...fileKeys }
  const host = hostEntriesOf(wanted).find(({ name }) => !name.startsWith('*'))
  const checkedHost = host?.name ?? URL.parse(tokenUrls(token, undefined, routerUrl)[0])?.hostname ?? token
  const defaults = {
    ...plan.defaults,
    'run-as-user': typeof wanted['owner'] === 'string' ? wanted['owner'] : user,
    ...(wanted['data-directory'] === true && { 'single-instance': true }),
    ...(plan.checksHostName && { 'health-check-host': checkedHost }),
  }
  const folderKeys = {
    ...('static' in plan.start && { 'health-check-url': '/' }),
    ...(plan.checksHostName && fileKeys['hosts'] !== undefined && { 'health-check-host': checkedHost }),
    ...fileKeys,
  }
  const recorded = listKeys(folderKeys).filter(key => !UNRECORDED.includes(key))
  const record = recorded.length === 0 ? {} : { [RECORD]: recorded.toSorted() }
  return [kept, folderKeys, record, { cmd: commandOf(plan) }].reduce(overlay, defaults)
}

function commandOf({ start }: Pick<Plan, 'start'>): string {
  return 'cmd' in start ? start.cmd : `exec "\${WAITER_NODE:-node}" ${STATIC_SERVER} ${quoteWord(start.static)}`
}

/** Lists the URLs of a token, with the one that is most likely to work from this machine first. */
export function listUrls(token: string, body: JsonObject, routerUrl: string, clusterUrl?: string): readonly string[] {
  // Leave out a further URL whose host has no dot, such as the token's own name. Few resolvers know such a name.
  return tokenUrls(token, body, routerUrl, clusterUrl).filter(
    (url, index) => index === 0 || /^\w+:\/\/[^/]*\./.test(url),
  )
}

function overlay(base: JsonObject, top: JsonObject): JsonObject {
  const merged = mergeDeep(base, top)
  return { ...merged, ...Object.fromEntries(Object.entries(top).filter(([key]) => !MERGED_MAPS.includes(key))) }
}

/** Lists keys as `mem` or `env.COLOUR`. */
function listKeys(body: JsonObject): readonly string[] {
  return Object.entries(body).flatMap(([key, value]) =>
    MERGED_MAPS.includes(key) && isMap(value) ? Object.keys(value).map(name => `${key}.${name}`) : [key],
  )
}

/** Removes the keys that the last deployment took from the folder, and the record of them. */
function withoutFolderKeys({ [RECORD]: recorded, ...stored }: JsonObject): JsonObject {
  const removed = new Set(Array.isArray(recorded) ? recorded : [])
  const entries = Object.entries(stored).flatMap(([key, value]): [string, JsonValue][] => {
    if (!(MERGED_MAPS.includes(key) && isMap(value))) return removed.has(key) ? [] : [[key, value]]
    const left = Object.entries(value).filter(([name]) => !removed.has(`${key}.${name}`))
    return left.length === 0 ? [] : [[key, Object.fromEntries(left)]]
  })
  return Object.fromEntries(entries)
}
