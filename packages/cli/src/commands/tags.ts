import { printable, quoteWord } from '@waiter/base'
import { TAG_EXPIRY_HOURS_MAX } from '@waiter/services'
import type { TagEntry } from '@waiter/status'
import { type CommandContext, type FormatOptions, formatOf, print } from '../context.ts'
import { cliError, EXIT } from '../errors.ts'
import type { WaiterApi } from '../http/waiter-api.ts'
import { findToken } from '../lookup/find.ts'
import { nameAddress } from '../output/address.ts'
import { renderTable } from '../output/table.ts'
import { ask } from '../status/status-api.ts'
import { widthOf, wrap } from '../status/text.ts'
import { unlessLinked } from './confirm.ts'

export interface TagOptions extends FormatOptions {
  readonly open?: boolean
  readonly closed?: boolean
  readonly expireAfter?: string
}

interface NamedTag {
  readonly token: string
  readonly name: string
}

const HOURS_PER_DAY = 24

/** `waiter tag set`: sets a tag, or moves it. */
export async function setTag(
  context: CommandContext,
  named: NamedTag & { readonly version: string | undefined },
  options: TagOptions,
): Promise<number> {
  const { token, name } = named
  const wishes = readWishes(options)
  const { api } = await findToken(context, token)
  const before = await findTag(api, named)
  // Without a version, the API would leave an existing tag where it is.
  const version = named.version ?? (before && (await ask(api, 'GET /token-versions', { token }))[0]?.address?.id)
  const answer = await ask(api, 'PUT /token-tags', { token, tag: name }, { ...wishes, version })
  const isMoved = before !== undefined && before.address.id !== answer.tag.address.id
  const done = isMoved
    ? `moved the tag ${name} of ${token} from ${nameVersion(before)} to ${nameVersion(answer.tag)}`
    : `set the tag ${name} of ${token} to ${nameVersion(answer.tag)}`
  return await report(context, { api, token, done }, answer, options)
}

/** `waiter tag open`, `close` and `expire`: changes a tag without moving it. */
export async function changeTag(context: CommandContext, named: NamedTag, options: TagOptions): Promise<number> {
  const { token, name } = named
  const wishes = readWishes(options)
  const { api } = await findToken(context, token)
  if ((await findTag(api, named)) === undefined) throw noSuchTag(named)
  // With itself as its version, a tag that has gone meanwhile is not set anew.
  const answer = await ask(api, 'PUT /token-tags', { token, tag: name }, { ...wishes, version: name })
  const verb = options.open ? 'opened' : options.closed ? 'closed' : 'changed'
  return await report(context, { api, token, done: `${verb} the tag ${name} of ${token}` }, answer, options)
}

/** `waiter tag remove` */
export async function removeTag(
  context: CommandContext,
  named: NamedTag,
  options: FormatOptions & { readonly breakLinks?: boolean },
): Promise<number> {
  const { token, name } = named
  const { api } = await findToken(context, token)
  if ((await findTag(api, named)) === undefined) throw noSuchTag(named)
  const answer = await unlessLinked(context.io, options, breaks =>
    ask(api, 'DELETE /token-tags', { token, tag: name, 'break-links': breaks ? 'true' : undefined }),
  )
  return await report(context, { api, token, done: `removed the tag ${name} of ${token}` }, answer, options)
}

/** `waiter tag list` */
export async function listTags(context: CommandContext, token: string, options: FormatOptions): Promise<number> {
  const { io } = context
  const format = formatOf(options)
  const { api } = await findToken(context, token)
  const { tags } = await ask(api, 'GET /token-tags', { token })
  if (format !== 'text') await print(io, { token, cluster: api.cluster.name, tags }, format)
  else if (tags.length > 0) io.out(renderTags(tags, widthOf(io)))
  else io.err(`${token} has no tags. To tag its latest version: waiter tag set ${quoteWord(token)} TAG`)
  return EXIT.ok
}

function renderTags(tags: readonly TagEntry[], width: number): string {
  const rows = tags.map(({ name, version, latest, address, 'expires-after-hours': hours }) => [
    name,
    version ?? '-',
    address.id,
    latest ? 'yes' : 'no',
    address.open ? 'open' : 'closed',
    hours === null ? 'never' : renderHours(hours),
    address.urls[0] ?? address.token,
  ])
  const [head, ...lines] = renderTable(['TAG', 'VERSION', 'ID', 'LATEST', 'ACCESS', 'EXPIRY', 'ADDRESS'], rows).split(
    '\n',
  )
  const explained = tags.flatMap(({ address: { refusal } }, index) => [
    lines[index],
    ...(refusal === null ? [] : wrap('  ! ', refusal, width)),
  ])
  return [head, ...explained].join('\n')
}

async function report(
  { io }: CommandContext,
  { api, token, done }: { readonly api: WaiterApi; readonly token: string; readonly done: string },
  answer: { readonly tag?: TagEntry; readonly warnings: readonly string[] },
  options: TagOptions,
): Promise<number> {
  const format = formatOf(options)
  const { tag, warnings } = answer
  if (format !== 'text') await print(io, { token, cluster: api.cluster.name, ...answer }, format)
  else for (const line of [`Successfully ${done}.`, ...(tag ? describeTag(token, tag) : [])]) io.out(printable(line))
  for (const warning of warnings) io.err(`waiter: warning: ${warning}`)
  if (options.closed === true && tag?.address.open === true) {
    const others = tag.address.tags.filter(name => name !== tag.name).join(', ')
    io.err(`waiter: warning: The version stays open, also at this address, because of its other tags: ${others}.`)
  }
  return EXIT.ok
}

function describeTag(token: string, { address, 'expires-after-hours': hours }: TagEntry): readonly string[] {
  return [
    address.refusal === null ? `It answers at ${nameAddress(address)}` : `It does not answer. ${address.refusal}`,
    ...(address.open ? [] : [`It is closed to all but those who may change ${token}.`]),
    ...(hours === null ? [] : [`It expires after ${renderHours(hours)} without requests.`]),
  ]
}

async function findTag(api: WaiterApi, { token, name }: NamedTag): Promise<TagEntry | undefined> {
  return (await ask(api, 'GET /token-tags', { token })).tags.find(tag => tag.name === name)
}

function noSuchTag({ token, name }: NamedTag): Error {
  return cliError('notFound', `${token} has no tag ${JSON.stringify(name)}. See: waiter tag list ${quoteWord(token)}`)
}

function nameVersion({ version, address }: TagEntry): string {
  return `version ${version ?? '-'} (id ${address.id})`
}

function readWishes({ open, closed, expireAfter }: TagOptions): object {
  return {
    open: closed === true ? false : open,
    'expires-after-hours': expireAfter === undefined ? undefined : parseHours(expireAfter),
  }
}

function parseHours(text: string): number | null {
  if (text === 'never') return null
  const [, count, unit] = /^(\d+)([hd])$/.exec(text) ?? []
  const hours = Number(count) * (unit === 'd' ? HOURS_PER_DAY : 1)
  if (hours >= 1 && hours <= TAG_EXPIRY_HOURS_MAX) return hours
  const rule = `give hours or days from 1h to ${renderHours(TAG_EXPIRY_HOURS_MAX)}, such as 30d, or never`
  throw cliError('usage', `a tag cannot expire after ${JSON.stringify(text)}; ${rule}`)
}

function renderHours(hours: number): string {
  return hours % HOURS_PER_DAY === 0 ? `${hours / HOURS_PER_DAY}d` : `${hours}h`
}
