import { WaiterError } from '@waiter/base'
import type { Command } from 'commander'
import type { HttpSettings } from '../config/cluster.ts'
import { askAll, createContext, type GlobalOptions } from '../context.ts'
import { textOf } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { ask } from '../status/status-api.ts'
import { type Choices, findChoices } from './find-choices.ts'
import { splitLine } from './split-line.ts'

/** The shell blocks while it completes, so a Waiter that does not answer soon is left out. */
const IMPATIENT: HttpSettings = { retries: 0, connectTimeoutMs: 1_000, readTimeoutMs: 2_000 }
/** Matches the names that are offered. They come from a server or a file, and end up on the user's command line. */
const NAME = /^[\w.$-]+$/

/** Answers a completion script (see `scripts.ts`) with the choices for the last word of `WAITER_LINE`. */
export async function complete(program: Command, io: Io): Promise<void> {
  const words = splitLine(io.environment['WAITER_LINE'] ?? '', io)
  const { known, source, token, prefix = '', globals } = findChoices(program, words)
  const names = source === undefined || source === 'files' ? [] : await listNames(io, { source, token }, globals)
  const found = [...new Set(names)].filter(name => NAME.test(name)).map(word => ({ word, description: '' }))
  const lines = [...known, ...found]
    .filter(({ word }) => (prefix + word).startsWith(words.at(-1) ?? ''))
    .map(({ word, description }) => `${prefix}${word}\t${description}`)
  io.out([source === 'files' ? 'files' : 'words', ...lines].join('\n'))
}

/** Lists the user's tokens, the tags of one, or the configured clusters. An error gives no names, because nobody would see it. */
async function listNames(
  io: Io,
  { source, token }: Pick<Choices, 'source' | 'token'>,
  globals: GlobalOptions,
): Promise<readonly string[]> {
  try {
    const context = await createContext({ ...io, err: () => undefined }, globals, IMPATIENT)
    if (source === 'clusters') return [...context.config.clusters, ...context.config.disabled].map(({ name }) => name)
    if (source === 'tags') {
      const tagged = token && (await askAll(context, api => ask(api, 'GET /token-tags', { token })))
      return tagged ? tagged.answers.flatMap(({ value }) => value.tags.map(({ name }) => name)) : []
    }
    const { answers } = await askAll(context, async api => api.listTokens({ 'can-manage-as-user': await api.whoAmI() }))
    return answers.flatMap(({ value }) => value.map(one => textOf(one, 'token')))
  } catch (error) {
    if (error instanceof WaiterError) return []
    throw error
  }
}
