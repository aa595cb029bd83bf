// Reads what Waiter offers to a user who misses files.
import { setTimeout as delay } from 'node:timers/promises'
import type { AsideRow } from '@waiter/services/data'
import type { Site } from './site.ts'

/** The commands that keep data, or let a version start. Each ends with its line, sentence or quotation. */
const REMEDY = /waiter\s+((?:data\s+keep|data\s+recover|retry|update)\s+seed\d+.*?)(?:[.,)]?$|[.,)] |")/gm

/** A busy Waiter leaves the notices out of a status, rather than let it wait. */
const STATUS = { tries: 5, everyMs: 2_000 }

export interface Offer {
  readonly command: string
  /** Changes with the files. A command may bring back only the data of an entry, and the rest at its next run. */
  readonly key: string
  readonly isDropped: boolean
  /** Whether it names the file or its directory, or counts the file among those that it does not show. */
  names(path: string): boolean
}

export function listRemedies(text: string): readonly string[] {
  // A long command goes on in the next line, as in a shell.
  const joined = text.replaceAll('\\\n', '')
  const commands = Array.from(joined.matchAll(REMEDY), ([, words]) => words!.replace(/\s+/g, ' ').replaceAll("'", ''))
  return [...new Set(commands.map(command => command.trim()))]
}

/** Returns the untried offers that name any of the paths. */
export async function listOffers(
  site: Site,
  paths: readonly string[],
  tried = new Set<string>(),
): Promise<readonly Offer[]> {
  const helps = ({ key, names }: Offer): boolean => !tried.has(key) && paths.some(names)
  const offers = (await readEntries(site)).filter(helps)
  const namesAll = (some: readonly Offer[]): boolean => paths.every(path => some.some(({ names }) => names(path)))
  if (namesAll(offers)) return offers
  for (let tries = 1; ; tries++) {
    const all = [...offers, ...(await readStatus(site)).filter(helps)]
    if (namesAll(all) || tries === STATUS.tries) return all
    await delay(STATUS.everyMs)
  }
}

/** Waiter 0.4.0 lacks the command, and so has no entries. */
async function readEntries(site: Site): Promise<readonly Offer[]> {
  const { code, stdout } = await site.waiter(['data', 'recover', site.token, '--json'])
  const entries: readonly AsideRow[] = code === 0 ? JSON.parse(String(stdout)).entries : []
  return entries.map(({ id, state, place, files, examples }) => {
    site.note(`  ${id} ${state}, ${files} in all: ${examples.join(' ')}`)
    const names = (path: string): boolean =>
      examples.includes(path.replace(/^HOME/, '~')) ||
      (files > examples.length && path.startsWith('HOME/') === (place === 'home'))
    return { command: `data recover ${site.token} ${id}`, key: `${id} ${files}`, isDropped: state === 'dropped', names }
  })
}

async function readStatus(site: Site): Promise<readonly Offer[]> {
  const { text } = await site.waiter(['status', site.token])
  const commands = listRemedies(text).filter(command => command.startsWith('data keep'))
  return commands.map(command => {
    // The command also gives the token its data directory back.
    const places = ['WAITER_DATA', ...command.split(' ').slice(3)]
    return {
      command,
      key: command,
      isDropped: false,
      names: path => places.some(place => `${path}/`.startsWith(`${place}/`)),
    }
  })
}
