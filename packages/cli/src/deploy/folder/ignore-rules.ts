import { existsSync, readFileSync, statSync } from 'node:fs'
import type { ArchivePath } from '@waiter/releases'
import { decodeLoosely } from '@waiter/services'
import ignore, { type Ignore } from 'ignore'
import { FILE_BYTES_MAX } from '../../documents/read-text.ts'

/** Files that are left out unless `.waiterignore` asks for them with `!`. They may hold secrets, or fit one machine only. */
const DEFAULT_PATTERNS = ['*.env', '.envrc', '.hg', '.svn', '.DS_Store', '__pycache__', '.venv', 'venv/']
/** This default does not apply to templates, which are meant to be shared, and which some applications load. */
const ENV_PATTERN = '.env.*'
const ENV_TEMPLATE = /(?:^|\/)\.env\.(?:example|sample|template|dist)$/

/** The sources of patterns. Later ones win. */
const SOURCES = ['exclude', 'git', 'env', 'waiter'] as const
type Source = (typeof SOURCES)[number]
type Patterns = Readonly<Record<Source, readonly string[]>>

/** The texts of the ignore files of one directory: Git's exclude files, `.gitignore` and `.waiterignore`. */
export type IgnoreFiles = Readonly<Partial<Record<Source, string>>>

/**
 * The ignore rules that apply in a directory. Later patterns win: first come Git's exclude files, then all `.gitignore`
 * files from the top down, then the defaults, then all `.waiterignore` files.
 *
 * All patterns are rewritten to start at one root, and share one matcher. With a matcher for each file, a directory that
 * one file includes again would still have its content excluded by another file.
 *
 * Patterns and paths are compared in Unicode's composed form, because a Mac often stores an accent apart from its letter.
 */
export class IgnoreRules {
  readonly #patterns: Patterns
  /** The matchers of the patterns of some sources, each with or without regard to the case of letters. */
  readonly #matchers: Record<string, Ignore> = {}

  private constructor(patterns: Patterns) {
    this.#patterns = patterns
  }

  static none(): IgnoreRules {
    return new IgnoreRules({ exclude: [], git: [], env: [], waiter: [] })
  }

  /** @param directory the one that holds the files, relative to the root */
  with(directory: ArchivePath, files: IgnoreFiles): IgnoreRules {
    if (SOURCES.every(source => !files[source])) return this
    const prefix = directory === '' ? '' : `${directory.normalize()}/`
    const add = (source: Source) => [...this.#patterns[source], ...rebase(prefix, files[source]?.normalize() ?? '')]
    return new IgnoreRules({ exclude: add('exclude'), git: add('git'), env: add('env'), waiter: add('waiter') })
  }

  /** Adds the default patterns, and `more`, for the deployed folder. */
  withDefaults(folder: ArchivePath, more: readonly string[]): IgnoreRules {
    return this.with(folder, { env: ENV_PATTERN, waiter: [...DEFAULT_PATTERNS, ...more].join('\n') })
  }

  /**
   * Returns the source because of which a path is left out, or undefined if it is not.
   *
   * @param path relative to the root
   */
  findIgnoring(path: ArchivePath, { isDirectory = false, ignoresCase = false } = {}): Source | undefined {
    const composed = (isDirectory ? `${path}/` : path).normalize()
    const isTemplate = ENV_TEMPLATE.test(composed)
    const sources = SOURCES.filter(source => source !== 'env' || !isTemplate)
    const ignores = (first: Source) =>
      this.#matcherOf(sources.slice(sources.indexOf(first)), ignoresCase).ignores(composed)
    return ignores('exclude') ? sources.findLast(ignores) : undefined
  }

  #matcherOf(sources: readonly Source[], ignorecase: boolean): Ignore {
    const key = `${ignorecase} ${sources}`
    this.#matchers[key] ??= ignore({ ignorecase, allowRelativePaths: true }).add(
      sources.flatMap(source => this.#patterns[source]),
    )
    return this.#matchers[key]
  }
}

/** Reads a file of patterns. Returns an empty text if there is no such file. */
export function readRules(path: string): string {
  const stats = existsSync(path) ? statSync(path) : undefined
  if (!stats?.isFile()) return ''
  if (stats.size > FILE_BYTES_MAX) throw new Error(`${path} is larger than ${FILE_BYTES_MAX} bytes`)
  // Git accepts any encoding, so a comment in Latin-1 must not disable the rules.
  return decodeLoosely(readFileSync(path))
}

/** Rewrites the patterns of an ignore file in the directory `prefix`, so that they mean the same at the root. */
function rebase(prefix: string, text: string): readonly string[] {
  const base = prefix.replaceAll(/[\\*?[\]]/g, '\\$&')
  return text.split(/\r?\n/).flatMap(line => {
    const sign = line.startsWith('!') ? '!' : ''
    const pattern = line.slice(sign.length)
    if (line.startsWith('#') || /^\/?\s*$/.test(pattern)) return []
    if (prefix === '') return [line]
    // A slash before the end ties a pattern to the directory of its file. Other patterns match at any depth.
    const isAnchored = pattern.trimEnd().slice(0, -1).includes('/')
    return [`${sign}/${base}${isAnchored ? pattern.replace(/^\//, '') : `**/${pattern}`}`]
  })
}
