import { hostEntriesOf } from '../keys/checks/host-entry.ts'
import type { PreviousToken } from '../model/token.ts'
import { readCommands } from '../workers/shell-words.ts'

/** How a version serves the files of its release. */
export interface Site {
  /** The start of the paths of a static site's files in its release, such as `dist/`. Undefined for a server. */
  readonly folder: string | undefined
  /** The prefixes that may precede a file's path in a URL, and the empty one. */
  readonly prefixes: readonly string[]
}

/** A file of a release that a server hands to browsers. */
export interface PublicFile {
  /** Its path in a URL. */
  readonly path: string
  /** Set if the file is meant for browsers only if the release has this page too. */
  readonly page?: string
}

/** The start of the `cmd` that `waiter deploy` writes for a static site. */
const STATIC_SERVER = /^exec \S+ \.waiter\/serve\.mjs (?:--private )?/
const BUNDLED = '(?:_app/immutable|_nuxt|_astro|assets|packs|build/assets|static/(?:js|css|media))/.+'
/** Where frameworks put what they have built for browsers. Code for the server lies beside these folders. */
const PUBLIC_FOLDERS: readonly (readonly [file: RegExp, urlStart: string])[] = [
  [/(?:^|\/)\.next\/(static\/.+)/, '/_next/'],
  [/^staticfiles\/(.+)/, '/static/'],
  [new RegExp(`(?:^|/)(?:(?:build|dist)/client|public|priv/static|wwwroot)/(${BUNDLED})`), '/'],
]
const SINGLE_PAGE = new RegExp(`^((?:.+/)?(?:build|dist)/)(${BUNDLED})`)

export function findSite({ cmd = '', hosts }: PreviousToken): Site {
  const [start] = STATIC_SERVER.exec(cmd) ?? []
  const [command] = start === undefined ? [] : readCommands(cmd.slice(start.length), () => undefined)
  const [directory, ...own] = command?.words ?? []
  const prefixes = directory === undefined ? hostEntriesOf({ hosts }).map(({ prefix }) => prefix) : own
  const folder = directory && `${directory.replace(/\/$/, '')}/`.replace(/^\.\//, '')
  return { folder, prefixes: [...new Set(['', ...prefixes])] }
}

/** Returns undefined unless browsers get this file of a release. */
export function placeFile(file: string, { folder }: Site): PublicFile | undefined {
  if (folder !== undefined) return file.startsWith(folder) ? { path: `/${file.slice(folder.length)}` } : undefined
  if (file.includes('node_modules/')) return undefined
  for (const [pattern, urlStart] of PUBLIC_FOLDERS) {
    const [, rest] = pattern.exec(file) ?? []
    if (rest !== undefined) return { path: urlStart + rest }
  }
  const [, top, rest] = SINGLE_PAGE.exec(file) ?? []
  return rest === undefined ? undefined : { path: `/${rest}`, page: `${top}index.html` }
}
