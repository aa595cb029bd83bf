/** The tables of api.md. They have the tags and the summaries of `/openapi.json`. */
import type { ApiParts } from '../../packages/api/src/api-context.ts'
import type { EndpointSpec } from '../../packages/api/src/contract/endpoint.ts'
import { createApi } from '../../packages/api/src/create-api.ts'
import { withGeneratedPart } from './generated-part.ts'
import { renderTable } from './markdown-table.ts'
import { linkToPage, requireKnown } from './page-links.ts'
import { requireEachOnce } from './require-each-once.ts'

const FILE = 'scripts/docs/calls.ts'
/** The tags of each table. */
const TABLES = [
  ['tokens'],
  ['deployments'],
  ['data'],
  ['services'],
  ['instances'],
  ['state', 'metrics'],
  ['operations'],
]
/** Only browsers make these calls, or another page has their table. */
const TAGS_WITHOUT_TABLE = ['pages', 'authentication', 'tasks', 'asynchronous requests']

/** The pages that say more about paths. */
const PAGES = {
  '../operations/disk-space.md': ['/cluster/disks'],
  '#follow-a-deployment': ['/token-deploy', '/token-deployments'],
  'advice.md': ['/advice'],
  'builds.md#builds': ['/builds'],
  'clusters.md#a-node-that-drains': ['/drain', '/undrain'],
  'clusters.md#a-node-that-leaves': ['/cluster/leave'],
  'clusters.md#health-checks-of-routers': ['/status', '/ready'],
  'data-directories.md#api': ['/data-directories'],
  'detection.md#the-version-of-node': ['/node-check'],
  'images.md#private-registries': ['/registry-logins'],
  'kept-paths.md': ['/hidden-files', '/temporary-files'],
  'logs.md#the-api': ['/logs'],
  'metrics.md': ['/metrics'],
  'parameters.md#changes-without-a-new-version': ['/apps/:id/override'],
  'platforms.md#outages': ['/cluster/platforms'],
  'redis.md#lost-tokens': ['/cluster/recover'],
  'releases-on-platforms.md#who-can-download': ['/release-archives/:id'],
  'releases.md#upload-without-the-command': ['/releases/:id'],
  'secrets.md#the-api': ['/token-secrets'],
  'set-aside.md': ['/set-aside', '/set-aside/archive', '/set-aside/recovery'],
  'single-instance.md': ['/token-unlock'],
  'snapshots.md': ['/cluster/snapshot', '/cluster/restore', '/cluster/restore-token', '/cluster/releases/:id'],
  'statistics.md': ['/history'],
  'status.md': ['/overview', '/explain'],
  'version-addresses.md#tags': ['/token-tags'],
  'versions.md#a-broken-front-page': ['/token-withdraw'],
  'versions.md#go-back-try-again-restart': ['/token-versions', '/token-rollback', '/token-retry', '/token-restart'],
}

/** Puts today's tables in the place of those in `page`. */
export function withCalls(page: string): string {
  const specs = listEndpoints()
  requireEachOnce([...new Set(specs.map(spec => spec.tag))], [...TABLES.flat(), ...TAGS_WITHOUT_TABLE], FILE)
  requireKnown(
    PAGES,
    specs.map(spec => spec.path),
    FILE,
  )
  return TABLES.reduce((text, tags) => {
    const table = renderCalls(specs.filter(spec => tags.includes(spec.tag) && hasRow(spec)))
    return withGeneratedPart(text, `the endpoints for ${tags.join(' and ')} in packages/api/src`, table)
  }, page)
}

/** Endpoints are declared beside their handlers. No handler runs here, so one inert object stands for the whole router. */
function listEndpoints(): readonly EndpointSpec[] {
  const inert: unknown = new Proxy(() => undefined, { get: () => inert, apply: () => inert })
  const api = createApi(inert as ApiParts)
  api.close()
  return api.specs
}

/** Leaves out methods that are only refused, and the sections that `GET /state` lists. */
function hasRow({ path, answers }: EndpointSpec): boolean {
  return Object.keys(answers).some(status => Number(status) < 400) && !/^\/state\/[a-z]/.test(path)
}

/** Methods that do the same share a row. */
function renderCalls(specs: readonly EndpointSpec[]): string {
  const rows = Map.groupBy(specs, ({ path, summary }) => `${path} ${summary}`).values()
  return renderTable(['call', 'purpose'], [...rows].map(renderRow))
}

function renderRow(specs: readonly EndpointSpec[]): readonly string[] {
  const { path, query = {}, summary, access } = specs[0]!
  const methods = specs.map(spec => spec.method.toUpperCase()).join(', ')
  const shownPath = path.replaceAll(/:([a-z-]+)/g, (_, name: string) => name.toUpperCase())
  const parameters = Object.keys(query).map((name, index) => `${index === 0 ? '?' : '&'}${name}=`)
  const call = linkToPage(`\`${methods} ${shownPath}${parameters.join('')}\``, [path], PAGES)
  const use = summary.replace(/^./, letter => letter.toLowerCase())
  return [call, access === 'administrator' ? `${use} (administrators)` : use]
}
