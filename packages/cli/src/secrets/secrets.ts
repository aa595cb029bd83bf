import { countOf, printable } from '@waiter/base'
import { ENV_VALUE_BYTES_MAX, isEnvName } from '@waiter/services'
import { type CommandContext, type FormatOptions, formatOf, print } from '../context.ts'
import { readHidden } from '../documents/read-hidden.ts'
import { nameOf, readText } from '../documents/read-text.ts'
import { cliError, EXIT, isNotFound } from '../errors.ts'
import type { WaiterApi } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { chooseTokenAndNames } from '../lookup/choose-token.ts'
import { chooseTarget, findToken } from '../lookup/find.ts'
import { renderTable } from '../output/table.ts'
import { ask } from '../status/status-api.ts'
import { renderTime } from '../status/text.ts'
import { waitForReplacement } from '../status/versions.ts'
import { type WaitOptions, waitIfWanted } from '../status/wait.ts'
import { parseEnvFile } from './env-file.ts'
import { composePlaceholder } from './placeholder.ts'

/** The body of `POST /token-secrets`. */
interface Change {
  readonly set?: readonly { readonly name: string; readonly value: string }[]
  readonly unset?: readonly string[]
}

interface SetOptions extends WaitOptions {
  /** Whether a token that does not exist is created. Otherwise a typing error in its name would go unnoticed. */
  readonly create?: boolean
}

interface Target {
  readonly api: WaiterApi
  readonly token: string
  /** True if the token does not exist yet. */
  readonly isNew?: boolean
}

/** `waiter secrets set`: sets one secret to the value on standard input. */
export async function setSecret(
  context: CommandContext,
  words: readonly string[],
  options: SetOptions,
): Promise<number> {
  const { token, names } = await chooseTokenAndNames(context, words)
  const [name = ''] = names
  if (names.length > 1 || name.includes('=')) {
    const [bare = ''] = name.split('=')
    throw cliError(
      'usage',
      'The value is read from standard input, because other users and the shell history see arguments. ' +
        `Type it after: waiter secrets set ${token} ${isEnvName(bare) ? bare : 'NAME'}`,
    )
  }
  const target = await openTarget(context, token, options)
  const value = await readHidden(context.io, `value of ${name}`, ENV_VALUE_BYTES_MAX)
  if (value === '') context.io.err(`The value of ${name} is empty.`)
  return await change(context.io, target, { set: [{ name, value }] }, options)
}

/** `waiter secrets unset`: removes secrets. */
export async function unsetSecrets(
  context: CommandContext,
  words: readonly string[],
  options: WaitOptions,
): Promise<number> {
  const { token, names } = await chooseTokenAndNames(context, words)
  const { api } = await findToken(context, token)
  return await change(context.io, { api, token }, { unset: names }, options)
}

/** `waiter secrets import`: sets all variables of a `.env` file in one change. */
export async function importSecrets(
  context: CommandContext,
  token: string,
  named: string | undefined,
  options: SetOptions,
): Promise<number> {
  const { io } = context
  const file = named ?? (io.isInteractive ? '.env' : '-')
  const target = await openTarget(context, token, options)
  const { variables, warnings } = parseEnvFile(await readText(io, file), nameOf(file))
  for (const warning of warnings) io.err(warning)
  return await change(io, target, { set: variables }, options)
}

/** `waiter secrets list`: lists the names, and says who set each one when. */
export async function listSecrets(context: CommandContext, token: string, options: FormatOptions): Promise<number> {
  const { io } = context
  const format = formatOf(options)
  const { api } = await findToken(context, token)
  const { secrets } = await ask(api, 'GET /token-secrets', { token })
  const rows = secrets.map(secret => [
    secret.name,
    renderTime(secret['last-update-time'], Date.now()),
    secret['last-update-user'],
    secret.readable ? 'ok' : 'unreadable',
  ])
  if (format !== 'text') await print(io, { token, cluster: api.cluster.name, secrets }, format)
  else if (rows.length === 0) io.out(printable(`${token} has no secrets.`))
  else io.out(renderTable(['NAME', 'SET', 'BY', 'STATE'], rows))
  if (secrets.some(({ readable }) => !readable))
    io.err(
      `${token} cannot start, because this Waiter lacks the cluster secret that encrypted the unreadable secrets. ` +
        'Add that cluster secret to the configuration, or set them again.',
    )
  return EXIT.ok
}

async function openTarget(context: CommandContext, token: string, { create }: SetOptions): Promise<Target> {
  const { api, stored } = await (create ? chooseTarget : findToken)(context, token).catch(error => {
    // The error itself goes to stdout, which programs read.
    if (isNotFound(error)) context.io.err('waiter: to set secrets before the first deployment, add --create')
    throw error
  })
  return { api, token, isNew: stored === undefined }
}

/** Sends a change. A new token is created for it, and removed again if the change is refused. */
async function send(io: Io, { api, token, isNew }: Target, body: Change) {
  const post = () => ask(api, 'POST /token-secrets', { token }, body)
  if (isNew !== true) return await post()
  const { etag } = await api.writeToken(token, composePlaceholder(await api.whoAmI()), '')
  const changed = await post().catch(async error => {
    await api.deleteToken(token, etag).catch(() => undefined)
    throw error
  })
  io.err(`There was no token ${token} in ${api.cluster.name}. It now holds these secrets until waiter deploy fills it.`)
  return changed
}

async function change(io: Io, target: Target, body: Change, options: WaitOptions): Promise<number> {
  const { api, token } = target
  const { set, unset, etag, effect, 'instance-ids': oldIds } = await send(io, target, body)
  const absent = body.unset?.filter(name => !unset.includes(name)) ?? []
  if (absent.length > 0) io.err(`${token} has no secret named ${absent.join(', ')}.`)
  if (set.length > 0) io.out(printable(`Set ${countOf(set.length, 'secret')} of ${token}: ${set.join(', ')}.`))
  if (unset.length > 0)
    io.out(printable(`Removed ${countOf(unset.length, 'secret')} of ${token}: ${unset.join(', ')}.`))
  if (set.length + unset.length === 0) io.out(printable(`The secrets of ${token} are unchanged.`))
  if (effect === 'none' || options.wait === false) return EXIT.ok
  const replacement = { api, token, oldIds, mayLeaveSessions: options.waitTimeout === undefined }
  if (effect === 'replace') return await waitForReplacement(io, replacement, options)
  const exitCode = await waitIfWanted(io, { api, token, etag }, { ...options, wait: true })
  if (effect === 'new-version') return exitCode
  // The version failed before the change. If it still does, the change is not to blame: it may need a further secret.
  return exitCode === EXIT.ok || oldIds.length === 0 ? EXIT.ok : await waitForReplacement(io, replacement, options)
}
