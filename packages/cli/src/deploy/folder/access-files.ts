// Without its `.htaccess`, Apache serves what an application stores in a directory. Git often ignores such directories.

import { type Dirent, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { quoteWord } from '@waiter/base'
import { APACHE_LAUNCHER, DENIES, type Plan } from '@waiter/buildpack'
import { type ArchivePath, joinArchivePaths, listWithParents, toArchivePath } from '@waiter/releases'
import { DOTLESS_FOLDER } from '@waiter/services'
import { type ChosenFiles, type IgnoredEntry, NEVER_UPLOADED } from './choose-files.ts'
import { readRules } from './ignore-rules.ts'
import type { ReadProject } from './read-project.ts'

const ACCESS_FILE = '.htaccess'
const DIRECTORIES_MAX = 20_000
const PATHS_SHOWN_MAX = 5
/** Tools fill these directories, and no application stores its data there. */
const NOT_SEARCHED = new Set([...NEVER_UPLOADED, DOTLESS_FOLDER, 'node_modules', '.venv', 'venv', '.hg', '.svn'])

/** Adds the `.htaccess` files that Git ignores to the upload, if the plan runs Apache. */
export function addAccessFiles(
  { directory, chosen }: Pick<ReadProject, 'directory' | 'chosen'>,
  { files }: Plan,
  directoriesMax: number = DIRECTORIES_MAX,
): { readonly chosen: ChosenFiles; readonly notes: readonly string[] } {
  if (files?.[APACHE_LAUNCHER] === undefined) return { chosen, notes: [] }
  const { added, withheld, unsearched } = search(directory, chosen, directoriesMax)
  const uploaded = new Set([...chosen.files, ...added])
  return {
    chosen: {
      ...chosen,
      paths: [...new Set([...chosen.paths, ...added.flatMap(listWithParents)])].sort(),
      files: uploaded,
      excluded: chosen.excluded.filter(path => !uploaded.has(path)),
      trackedIgnored: chosen.trackedIgnored.filter(path => !uploaded.has(path)),
    },
    notes: [
      added.length > 0 && `Uploaded for Apache, although Git ignores them: ${list(added)}.`,
      withheld.length > 0 &&
        `.waiterignore leaves out ${list(withheld)}, so visitors can download what is protected there. Change .waiterignore so that it matches neither these files nor their directories.`,
      unsearched.length > 0 &&
        `Waiter could not search ${list(unsearched)} for ${ACCESS_FILE} files, so files there may lack protection. Make these paths readable, or deploy a copy with fewer ignored directories.`,
    ].filter(note => note !== false),
  }
}

/** Searches breadth first, so that a large cache cannot hide the top of another directory. Links are not followed. */
function search(folder: string, { ignored, prefix }: ChosenFiles, directoriesMax: number) {
  const found = { added: [] as ArchivePath[], withheld: [] as string[], unsearched: [] as string[] }
  const isWanted = (entry: Dirent): boolean =>
    entry.isDirectory() ? !NOT_SEARCHED.has(entry.name.toLowerCase()) : entry.name === ACCESS_FILE
  const pending = ignored.filter(({ entry }) => isWanted(entry))
  const enter = ({ path, rules: inherited }: IgnoredEntry): void => {
    const rules = inherited.with(joinArchivePaths(prefix, path), {
      waiter: readRules(join(folder, path, '.waiterignore')),
    })
    const entries = readdirSync(join(folder, path), { withFileTypes: true }).filter(isWanted)
    const taken = pending.length + entries.length > directoriesMax ? entries.filter(one => !one.isDirectory()) : entries
    if (taken.length < entries.length) found.unsearched.push(path)
    for (const entry of taken) pending.push({ entry, path: joinArchivePaths(path, toArchivePath(entry.name)), rules })
  }
  const sort = ({ path, rules }: IgnoredEntry): void => {
    if (rules.findIgnoring(joinArchivePaths(prefix, path)) !== 'waiter') found.added.push(path)
    else if (DENIES.test(readRules(join(folder, path)))) found.withheld.push(path)
  }
  for (const one of pending)
    try {
      if (one.entry.isDirectory()) enter(one)
      else sort(one)
    } catch {
      // An ignored directory often belongs to the account of a local web server.
      found.unsearched.push(one.path)
    }
  return found
}

function list(paths: readonly string[]): string {
  const rest = paths.length > PATHS_SHOWN_MAX ? ` and ${paths.length - PATHS_SHOWN_MAX} more` : ''
  return paths.toSorted().slice(0, PATHS_SHOWN_MAX).map(quoteWord).join(', ') + rest
}
