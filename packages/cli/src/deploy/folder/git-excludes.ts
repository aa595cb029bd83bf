import { join, resolve } from 'node:path'
import { type ArchivePath, toArchivePath } from '@waiter/releases'
import { askGit, type Computer } from './ask-git.ts'
import { readRules } from './ignore-rules.ts'

/**
 * Returns the patterns of the user's exclude file, followed by those of the repository's `info/exclude`. Git need not
 * be installed, but only Git can say whether `core.excludesFile` names another file.
 *
 * @param root the top of a repository, or a folder that is in none
 */
export function readExcludes(root: string, computer: Computer): string {
  const { environment, system } = computer
  const home = system.homeVariables.map(name => environment[name]).find(Boolean)
  const settings = environment['XDG_CONFIG_HOME'] || (home && join(home, '.config'))
  const named = askGit(root, computer, ['config', '-z', '--path', '--get', 'core.excludesFile'])[0]
  const own = named ?? (settings && join(settings, 'git/ignore'))
  const files = [...(own ? [resolve(root, own)] : []), join(findSharedDirectory(root), 'info/exclude')]
  return files.map(readRules).join('\n')
}

/** Lists the files that Git tracks below a directory. Returns none if Git is missing, or knows no repository there. */
export function listTracked(directory: string, computer: Computer): readonly ArchivePath[] {
  return askGit(directory, computer, ['ls-files', '-z', '--cached']).map(path => toArchivePath(path, computer.system))
}

/** In a submodule or a linked worktree, `.git` is a file that names the directory. Worktrees share their excludes. */
function findSharedDirectory(root: string): string {
  const linked = /^gitdir: (.+)/.exec(readRules(join(root, '.git')))?.[1]
  const own = resolve(root, linked ?? '.git')
  return resolve(own, readRules(join(own, 'commondir')).trimEnd())
}
