import { execFile } from 'node:child_process'
import { COMMIT_ID, type GitCommit, SUBJECT_CHARS_MAX } from '@waiter/services'

export const GIT_MS_MAX = 10_000
/** These keep Git from writing to the repository, and from running programs that its settings name. */
export const GIT_FLAGS = ['--no-optional-locks', '-c', 'core.fsmonitor=false', '-c', 'log.showSignature=false']

/** Returns the commit that a folder has checked out. Returns undefined if Git is missing, or knows of none. */
export async function readGitCommit(directory: string, environment: NodeJS.ProcessEnv): Promise<GitCommit | undefined> {
  const git = (...args: string[]): Promise<string | undefined> =>
    new Promise(resolve => {
      const options = { cwd: directory, env: environment, timeout: GIT_MS_MAX }
      execFile('git', [...GIT_FLAGS, ...args], options, (error, output) => resolve(error === null ? output : undefined))
    })
  const [id = '', line = ''] = (await git('log', '-1', '--encoding=UTF-8', '--format=%H%n%s'))?.split('\n') ?? []
  if (!COMMIT_ID.test(id)) return undefined
  const subject = line.replaceAll(/\p{Cc}/gu, ' ').slice(0, SUBJECT_CHARS_MAX)
  // If the list of changes is too long to read, there are changes.
  const modified = (await git('status', '--porcelain', '--untracked-files=normal', '--', '.')) !== ''
  return { id, subject: subject.toWellFormed().trim(), modified }
}
