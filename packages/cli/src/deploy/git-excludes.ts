import { spawnSync } from 'node:child_process'
import { join, resolve } from 'node:path'
import { GIT_FLAGS, GIT_MS_MAX } from './git-commit.ts'
import { readRules } from './ignore-rules.ts'

const OUTPUT_BYTES_MAX = 256 * 1024 * 1024

/**
 * Returns the patterns of the user's exclude file, followed by those of the repository's `info/exclude`. Git need not
 * be installed, but only Git can say whether `core.excludesFile` names another file.
 *
 * @param root the top of a repository, or a folder that is in none
 */
export function readExcludes(root: string, environment: NodeJS.ProcessEnv): string {
  const { HOME, XDG_CONFIG_HOME } = environment
  const settings = XDG_CONFIG_HOME || (HOME && join(HOME, '.config'))
  const named = askGit(root, environment, ['config', '-z', '--path', '--get', 'core.excludesFile'])[0]
  const own = named ?? (settings && join(settings, 'git/ignore'))
  const files = [...(own ? [resolve(root, own)] : []), join(findSharedDirectory(root), 'info/exclude')]
  return files.map(readRules).join('\n')
}

/** Lists the files that Git tracks below a directory. Returns none if Git is missing, or knows no repository there. */
export function listTracked(directory: string, environment: NodeJS.ProcessEnv): readonly string[] {
  return askGit(directory, environment, ['ls-files', '-z', '--cached'])
}

/** In a submodule or a linked worktree, `.git` is a file that names the directory. Worktrees share their excludes. */
function findSharedDirectory(root: string): string {
  const linked = /^gitdir: (.+)/.exec(readRules(join(root, '.git')))?.[1]
  const own = resolve(root, linked ?? '.git')
  return resolve(own, readRules(join(own, 'commondir')).trimEnd())
}

function askGit(cwd: string, env: NodeJS.ProcessEnv, args: readonly string[]): readonly string[] {
  const options = { cwd, env, timeout: GIT_MS_MAX, maxBuffer: OUTPUT_BYTES_MAX, encoding: 'utf8' } as const
  const { status, stdout } = spawnSync('git', [...GIT_FLAGS, ...args], options)
  return status === 0 ? stdout.split('\0').slice(0, -1) : []
}
