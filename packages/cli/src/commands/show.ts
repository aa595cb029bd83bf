import { isDeepStrictEqual } from 'node:util'
import { printable } from '@waiter/base'
import { tokenUrls } from '@waiter/services'
import { askAll, type ClusterAnswer, type CommandContext, type FormatOptions, formatOf, print } from '../context.ts'
import { cliError, EXIT } from '../errors.ts'
import { labelOf } from '../http/problems.ts'
import { type Json, numberOf, objectOf, type StoredToken, textOf, type WaiterApi } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { renderAge, sortKeys } from '../output/format.ts'
import { hideEnvValues } from '../output/hide-env.ts'
import { renderFields, renderTable } from '../output/table.ts'

export interface ShowOptions extends FormatOptions {
  /** False if `--no-services` was given. */
  readonly services: boolean
  /** Shows the values of variables on a terminal, too. */
  readonly reveal?: boolean
}

interface Found {
  readonly stored: StoredToken
  readonly services: readonly Json[] | undefined
}

/** `waiter show TOKEN`: prints the token and its services, for every cluster that has it. */
export async function showToken(context: CommandContext, token: string, options: ShowOptions): Promise<number> {
  const format = formatOf(options)
  const { answers } = await askAll(context, api => ask(api, token, options.services))
  const plain = answers.flatMap(({ api, value }) => (value === undefined ? [] : [{ api, value }]))
  // Other people may see a terminal. Programs, which read a pipe, get the values.
  const hides = context.io.columns !== undefined && options.reveal !== true
  const found = hides ? plain.map(({ api, value }) => ({ api, value: hideEnvValues(value) })) : plain
  if (format !== 'text') await print(context.io, sortKeys(toData(found)), format)
  if (found.length === 0) throw cliError('notFound', `there is no token ${JSON.stringify(token)}`)
  if (format === 'text') for (const one of found) context.io.out(`${renderToken(one, token, context.io)}\n`)
  if (!isDeepStrictEqual(found, plain)) context.io.err(`To see the values of variables: waiter show ${token} --reveal`)
  return EXIT.ok
}

async function ask(api: WaiterApi, token: string, withServices: boolean): Promise<Found | undefined> {
  const stored = await api.readToken(token)
  if (stored === undefined) return undefined
  return {
    stored,
    services: withServices ? await api.listServicesOf(token, { 'effective-parameters': 'true' }) : undefined,
  }
}

function toData(found: readonly ClusterAnswer<Found>[]): Json {
  const clusters = found.map(({ api, value: { stored, services } }) => [
    api.cluster.name,
    { count: 1, etag: stored.etag, services, token: stored.body },
  ])
  return { clusters: Object.fromEntries(clusters), count: found.length }
}

/**
 * The token keys that `waiter show` leaves out of its list of fields, because it prints them separately or not at all.
 */
const APART = ['cmd', 'env', 'previous']
/** The bookkeeping keys that a terminal does not show. */
const INTERNAL = ['deleted', 'root']

function renderToken({ api, value: { stored, services = [] } }: ClusterAnswer<Found>, token: string, io: Io): string {
  const { body, etag } = stored
  const isTerminal = io.columns !== undefined
  const urls = isTerminal
    ? tokenUrls(token, body, api.cluster.url, stored.clusterUrl).map((url): [string, string] => ['url', url])
    : []
  const fields = Object.entries(body)
    .filter(([key]) => !APART.includes(key) && !(isTerminal && INTERNAL.includes(key)))
    .map(([key, value]): [string, string] => [key, renderValue(value)])
  const parts = [
    io.style('bold', `${token} in ${labelOf(api.cluster)}`),
    renderFields([...urls, ...fields, ['etag', etag]]),
  ]
  const command = textOf(body, 'cmd')
  if (command !== '') parts.push(`${io.style('bold', 'Command')}\n${printable(command)}`)
  const environment = Object.entries(objectOf(body, 'env')).map(([key, value]): [string, string] => [
    key,
    String(value),
  ])
  if (environment.length > 0) parts.push(`${io.style('bold', 'Environment')}\n${renderFields(environment)}`)
  if (services.length > 0)
    parts.push(`${io.style('bold', 'Services')}\n${renderServices(services, token, api, io)}`, renderTotals(services))
  return parts.join('\n\n')
}

const SERVICE_COLUMNS = [
  ...['Service Id', 'Cluster', 'Run as user', 'Instances', 'CPUs', 'Memory', 'Version', 'Status', 'Last request'],
  ...['Current?', 'Scaling State'],
]

/** Columns to drop on a narrow terminal, least important first. */
const SPARE_COLUMNS = [
  'Cluster',
  'Scaling State',
  'Run as user',
  'CPUs',
  'Memory',
  'Last request',
  'Instances',
  'Version',
]

function renderServices(services: readonly Json[], token: string, api: WaiterApi, { columns }: Io): string {
  const now = Date.now()
  const rows = services.map(service => {
    const description = objectOf(service, 'service-description')
    const effective = objectOf(service, 'effective-parameters')
    const current = service['current-for-tokens']
    return [
      textOf(service, 'service-id'),
      api.cluster.name,
      textOf(description, 'run-as-user'),
      String(countInstances(service)),
      String(numberOf(effective, 'cpus')),
      `${Math.round(numberOf(effective, 'mem'))} MiB`,
      textOf(description, 'version'),
      textOf(service, 'status'),
      renderAge(textOf(service, 'last-request-time'), now),
      Array.isArray(current) && current.includes(token) ? 'Current' : 'Not Current',
      textOf(service, 'scaling-state'),
    ]
  })
  return renderTable(SERVICE_COLUMNS, rows, { columns, spare: SPARE_COLUMNS })
}

function countInstances(service: Json): number {
  const counts = objectOf(service, 'instance-counts')
  return numberOf(counts, 'healthy-instances') + numberOf(counts, 'unhealthy-instances')
}

function renderTotals(services: readonly Json[]): string {
  const total = (count: (service: Json) => number): number => services.reduce((sum, one) => sum + count(one), 0)
  const used = (resource: string): number => total(service => numberOf(objectOf(service, 'resource-usage'), resource))
  return renderFields([
    ['# Services', String(services.length)],
    ['# Failing', String(services.filter(service => textOf(service, 'status') === 'Failing').length)],
    ['# Instances', String(total(countInstances))],
    ['Total Memory', `${Math.round(used('mem'))} MiB`],
    ['Total CPUs', String(Number(used('cpus').toFixed(2)))],
  ])
}

function renderValue(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value)
}
