import type { PreviousToken } from '../model/token.ts'

/** The Git commit of a deployed folder. */
export interface GitCommit {
  readonly id: string
  /** Empty if the commit has no message. */
  readonly subject: string
  /** True if the folder had changes that were not committed. */
  readonly modified: boolean
}

/** Returns the commit of a write. A client that changes the code may keep the key, which then describes other code. */
export function commitOf({ 'deploy-commit': commit, release }: PreviousToken): GitCommit | undefined {
  if (commit === undefined || commit.release !== release) return undefined
  return { id: commit.id, subject: commit.subject, modified: commit.modified }
}

/** Returns the variable that names a commit. It is no part of a description, so it makes no new version. */
export function commitVariables(id: string | undefined): Readonly<Record<string, string>> {
  return id === undefined ? {} : { WAITER_COMMIT: id }
}

export function shortCommitId(id: string): string {
  return id.slice(0, 7)
}
