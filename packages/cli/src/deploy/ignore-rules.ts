import ignore, { type Ignore } from 'ignore'

/** Files that are left out unless `.waiterignore` asks for them with `!`. They may hold secrets, or fit one machine only. */
const DEFAULT_PATTERNS = ['.env.*', '*.env', '.envrc', '.hg', '.svn', '.DS_Store', '__pycache__', '.venv', 'venv/']

/** The texts of the ignore files of one directory. */
export interface IgnoreFiles {
  readonly git: string
  readonly waiter: string
}

/**
 * The ignore rules that apply in a directory. Later patterns win: first come all `.gitignore` files from the top down,
 * then the defaults, then all `.waiterignore` files.
 *
 * All patterns are rewritten to start at one root, and share one matcher. With a matcher for each file, a directory that
 * one file includes again would still have its content excluded by another file.
 */
export class IgnoreRules {
  readonly #git: readonly string[]
  readonly #waiter: readonly string[]
  readonly #matcher: Ignore

  private constructor(git: readonly string[], waiter: readonly string[]) {
    this.#git = git
    this.#waiter = waiter
    this.#matcher = ignore({ ignorecase: false, allowRelativePaths: true }).add([...git, ...waiter])
  }

  static none(): IgnoreRules {
    return new IgnoreRules([], [])
  }

  /** @param prefix the path of the directory that holds the files: empty for the root, and otherwise with a final slash */
  with(prefix: string, { git, waiter }: IgnoreFiles): IgnoreRules {
    if (git === '' && waiter === '') return this
    return new IgnoreRules([...this.#git, ...rebase(prefix, git)], [...this.#waiter, ...rebase(prefix, waiter)])
  }

  /** Adds the default patterns, and `more`, for the deployed folder at `prefix`. */
  withDefaults(prefix: string, more: readonly string[]): IgnoreRules {
    return this.with(prefix, { git: '', waiter: [...DEFAULT_PATTERNS, ...more].join('\n') })
  }

  /** @param path relative to the root; the path of a directory ends with a slash */
  ignores(path: string): boolean {
    return this.#matcher.ignores(path)
  }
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
