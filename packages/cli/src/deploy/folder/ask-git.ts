import { spawnSync } from 'node:child_process'
import { type System, THIS_SYSTEM } from '@waiter/base/system'
import { GIT_FLAGS, GIT_MS_MAX } from './git-commit.ts'

const OUTPUT_BYTES_MAX = 256 * 1024 * 1024

/** The computer on which a folder is read. */
export interface Computer {
  readonly system: System
  /** The variables by which Git finds the user's settings. */
  readonly environment: NodeJS.ProcessEnv
}

export const WITHOUT_SETTINGS: Computer = { system: THIS_SYSTEM, environment: {} }

/** The features that a repository's file system lacks, according to Git. */
export interface FileSystemLacks {
  readonly runBits: boolean
  readonly links: boolean
  readonly letterCase: boolean
}

/** Returns the items of an answer to a command with `-z`. Returns none if Git is missing, or fails. */
export function askGit(cwd: string, { environment: env }: Computer, args: readonly string[]): readonly string[] {
  const options = { cwd, env, timeout: GIT_MS_MAX, maxBuffer: OUTPUT_BYTES_MAX, encoding: 'utf8' } as const
  const { status, stdout } = spawnSync('git', [...GIT_FLAGS, ...args], options)
  return status === 0 ? stdout.split('\0').slice(0, -1) : []
}

/** Git tries the file system when it creates a repository, and writes what it has found into the settings. */
export function askWhatLacks(directory: string, computer: Computer): FileSystemLacks {
  const pattern = '^core\\.(filemode|symlinks|ignorecase)$'
  const items = askGit(directory, computer, ['config', '-z', '--bool', '--get-regexp', pattern])
  const settings = Object.fromEntries(items.map(item => item.split('\n')))
  return {
    runBits: settings['core.filemode'] === 'false',
    links: settings['core.symlinks'] === 'false',
    letterCase: settings['core.ignorecase'] === 'true',
  }
}
