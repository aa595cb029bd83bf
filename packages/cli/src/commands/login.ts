import { printable, WaiterError } from '@waiter/base'
import { clusterAt, clusterNamed } from '../config/choose-clusters.ts'
import type { Cluster } from '../config/cluster.ts'
import { KEY, loginsFileOf, readLogins, writeLogins } from '../config/logins.ts'
import { type CommandContext, onlyCluster } from '../context.ts'
import { readText } from '../documents/read-text.ts'
import { cliError, ERRORS, EXIT } from '../errors.ts'
import type { Io } from '../io.ts'

const IS_ENCRYPTED_OR_LOCAL = /^(?:https:|http:\/\/(?:localhost|127(?:\.\d+){3}|\[::1\])(?:[:/]|$))/

/** `waiter login`: checks a key, and stores it with the URL of its Waiter. */
export async function login(
  context: CommandContext,
  name: string | undefined,
  { allowPlain = false }: { readonly allowPlain?: boolean },
): Promise<number> {
  const { io } = context
  const cluster = chooseCluster(context, name)
  const { url } = cluster
  const anonymous = await identify(context, cluster, undefined)
  const refusePlain = (): void => {
    if (allowPlain || IS_ENCRYPTED_OR_LOCAL.test(url)) return
    const advice = `Use its https:// address. On a network that you trust, run: waiter login ${url} --allow-plain`
    throw cliError('usage', `${url} is not https, so others on the network could read the key. ${advice}`)
  }
  if (anonymous === undefined) refusePlain()
  const key = await readKey(io, url, anonymous === undefined)
  if (key !== undefined) refusePlain()
  const user = key === undefined ? anonymous : await identify(context, cluster, key)
  if (user === undefined) throw cliError('authentication', `${url} does not accept this key. Nothing was stored.`)
  writeLogins(io, [{ url, ...(key === undefined ? {} : { key }) }, ...readLogins(io).filter(one => one.url !== url)])
  const stored = key === undefined ? 'It needs no key. Its URL is' : 'The URL and the key are'
  io.out(printable(`Successfully logged in to ${url} as ${user}. ${stored} in ${loginsFileOf(io)}.`))
  const stronger = findStrongerChoice(context, url)
  if (stronger !== undefined) io.err(`waiter: ${stronger} names another Waiter, so commands need --url ${url}`)
  return EXIT.ok
}

/** `waiter logout`: removes a stored URL and its key. */
export async function logout(context: CommandContext, name: string | undefined): Promise<number> {
  const { io } = context
  const { url } = chooseCluster(context, name)
  const logins = readLogins(io)
  const others = logins.filter(one => one.url !== url)
  if (others.length === logins.length) throw cliError('notFound', `you are not logged in to ${url}`)
  writeLogins(io, others)
  io.out(printable(`Successfully logged out of ${url}.`))
  if (others[0] !== undefined) io.err(`waiter: your latest login is ${others[0].url}`)
  return EXIT.ok
}

function chooseCluster(context: CommandContext, name: string | undefined): Cluster {
  if (name !== undefined) return clusterNamed(context.config, name) ?? clusterAt(context.config, name, 'the URL')
  return onlyCluster(context, 'several clusters are configured; give the name or the URL of one').cluster
}

/** Returns the user that Waiter takes this key, or a request without one, for. Undefined means a 401. */
async function identify(
  { connectAs }: CommandContext,
  cluster: Cluster,
  key: string | undefined,
): Promise<string | undefined> {
  const api = connectAs(cluster, key === undefined ? undefined : { kind: 'bearer', key })
  try {
    const user = await api.whoAmI()
    // Many web servers answer every path with a page.
    if (/^[^\n<{]{1,256}$/.test(user)) return user
  } catch (error) {
    if (error instanceof WaiterError && error.code === ERRORS.authentication) return undefined
    throw error
  }
  throw cliError('refused', `${cluster.url} does not answer /waiter-auth with a user. Is that a Waiter?`)
}

/** Reads the key from the terminal without showing it, or from standard input. */
async function readKey(io: Io, url: string, isNeeded: boolean): Promise<string | undefined> {
  if (io.isInteractive && !isNeeded) return undefined
  const given = io.isInteractive
    ? await io.askHidden(`Key for ${url}:`)
    : // A script may leave standard input open, and `ask` does not wait for that for long.
      await (isNeeded ? readText(io, '-') : io.ask(`Key for ${url} (optional):`))
  const key = given?.trim() ?? ''
  if (KEY.test(key)) return key
  if (key !== '') throw cliError('usage', 'a key is one line of visible ASCII characters, without spaces')
  if (isNeeded) throw cliError('usage', `${url} needs a key. Type it at the prompt, or: waiter login ${url} < FILE`)
  return undefined
}

/** Names the setting that makes commands use another Waiter than that of the latest login. */
function findStrongerChoice({ io, config }: CommandContext, url: string): string | undefined {
  const { WAITER_URL: variable = '' } = io.environment
  if (variable !== '') return clusterAt(config, variable, 'WAITER_URL').url === url ? undefined : 'WAITER_URL'
  return config.hasClusters && !config.clusters.some(one => one.url === url) ? config.file : undefined
}
