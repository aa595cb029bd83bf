// Decides whether a file that an instance has written while it served is a store, which two processes could damage.
import { hasDataName, isAmongUploads, isCode, isDatabaseName, isStoreName, nameOf } from './written-files.ts'

const PICTURE = /\.(?:a?png|jpe?g|gif|webp|avif|heic|svg|ico|bmp|tiff?|pdf|mp[34]|m4a|mov|webm|ogg|wav)$/i
/** Formats that exist so that lines can be appended. */
const LINES = /\.(?:jsonl|ndjson)$|(?<![a-z])logs?(?![a-z])[^/]*\.(?:txt|[ct]sv)$/i
/** A name with a time or an id in it is made up for one file, and a very short one occurs in any code. */
const MADE_UP = /\d{3}|^.{0,3}$/

/** How the application's code or settings mention the name of a file. */
export type Mention = 'none' | 'appends' | 'names'

export interface StoreSigns {
  readonly path: string
  /** True if the file has the content of a database. */
  readonly isDatabase: boolean
  /** True if the content that the host saw at an earlier look is no longer the file's beginning. */
  readonly isRewritten: boolean
  /** True if the file was written again well after its creation, which an append does too. */
  readonly isModified: boolean
  readonly mention: Mention
}

/** Without proof of a rewrite, a file counts if the application's next write is likely to be one. */
export function judgeStore(signs: StoreSigns): 'database' | 'store' | undefined {
  const { path, isRewritten, isModified, mention } = signs
  if (isPicture(path) && (isAmongUploads(path) || !isRewritten)) return undefined
  const kind = signs.isDatabase || isDatabaseName(path) ? 'database' : 'store'
  if (isRewritten) return kind
  if (isAmongUploads(path)) return mention === 'names' && (kind === 'database' || isStoreName(path)) ? kind : undefined
  if (kind === 'database') return kind
  if (mention === 'appends' || LINES.test(path) || isCode(path)) return undefined
  return mention === 'names' || (isStoreName(path) && (isModified || hasDataName(nameOf(path)))) ? kind : undefined
}

export function isPicture(path: string): boolean {
  return PICTURE.test(path)
}

/** Returns false for a file whose name is not worth a search of the code. */
export function mayBeMentioned(path: string): boolean {
  return !isPicture(path) && !isCode(path) && !MADE_UP.test(nameOf(path))
}

/** Finds out how a text, such as a source file, mentions the name of a file. */
export function findMention(path: string, text: string): Mention {
  const name = nameOf(path)
  let found: Mention = 'none'
  for (let at = text.indexOf(name); at >= 0; at = text.indexOf(name, at + 1)) {
    const [before, after] = [text.slice(Math.max(0, at - 80), at), text.slice(at + name.length, at + name.length + 80)]
    const isWhole = name.includes('.')
      ? /['"`/ =]$/.test(before) && /^(?:['"`\s]|$)/.test(after)
      : /['"`/]$/.test(before) && /^['"`]/.test(after)
    if (!isWhole) continue
    if (/(?:append(?:File|AllText|AllLines)\w*\([^;\n)]*|>>\s*\S*)$/i.test(before)) return 'appends'
    if (/^['"`]\)?, *(?:\{ *flags?: *|mode *= *)?['"]a[bt+]?['"]|^[^;\n]*(?:FILE|O)_APPEND/.test(after))
      return 'appends'
    found = 'names'
  }
  return found
}
