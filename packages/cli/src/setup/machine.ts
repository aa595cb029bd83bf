import { execFileSync } from 'node:child_process'
import {
  appendFileSync,
  chownSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { replaceFile } from '@waiter/base/node'

/**
 * The timeout for a program that setup runs. It is longer than the systemd unit's reload timeout, so that setup does
 * not interrupt a slow reload.
 */
const COMMAND_MS_MAX = 660_000

export const UNITS = '/etc/systemd/system'
/** Setup replaces or removes only files that begin with this marker. */
export const MARK = '# Managed by `waiter setup`.'

/** One step of a setup plan. Every step can safely be repeated after a crash. */
export interface Step {
  readonly text: string
  run(): void | Promise<void>
}

/** The system being set up. Paths are relative to that system's root directory. */
export class Machine {
  readonly #root: string
  /** True if systemd is running, so units can be started. */
  readonly isBooted: boolean
  /** The option that points systemd's tools at this root directory. */
  readonly rootOption: readonly string[]

  constructor(root: string) {
    this.#root = root
    this.isBooted = root === '/' && existsSync('/run/systemd/system')
    this.rootOption = root === '/' ? [] : [`--root=${root}`]
  }

  /** Maps a path on the target system to the path that this process uses. */
  locate(path: string): string {
    return join(this.#root, path)
  }

  has(path: string): boolean {
    return lstatSync(this.locate(path), { throwIfNoEntry: false }) !== undefined
  }

  read(path: string): string | undefined {
    return this.has(path) ? readFileSync(this.locate(path), 'utf8') : undefined
  }

  readLink(path: string): string | undefined {
    return this.has(path) ? readlinkSync(this.locate(path)) : undefined
  }

  write(path: string, text: string, mode = 0o644): void {
    mkdirSync(dirname(this.locate(path)), { recursive: true })
    replaceFile(this.locate(path), text, { mode, isDurable: true })
  }

  /** Adds text to a file of the operator, which keeps its owner and its permissions. */
  append(path: string, text: string): void {
    appendFileSync(this.locate(path), text, { flush: true })
  }

  /** Replaces the text of a file of the operator, which keeps its owner and its permissions. */
  rewrite(path: string, text: string): void {
    const file = realpathSync(this.locate(path))
    const { mode, uid, gid } = statSync(file)
    replaceFile(file, text, { mode: mode & 0o777, isDurable: true })
    chownSync(file, uid, gid)
  }

  link(path: string, target: string): void {
    this.replace(path, temporary => symlinkSync(target, temporary))
  }

  /** Atomically creates or replaces a link or a directory. */
  replace(path: string, create: (temporary: string) => void): void {
    const temporary = `${this.locate(path)}.new`
    mkdirSync(dirname(temporary), { recursive: true })
    rmSync(temporary, { recursive: true, force: true })
    create(temporary)
    renameSync(temporary, this.locate(path))
  }

  /** Removes a path after renaming it, so that a partly deleted release never looks complete. */
  remove(path: string): void {
    if (!this.has(path)) return
    const removed = `${this.locate(path)}.removed`
    rmSync(removed, { recursive: true, force: true })
    renameSync(this.locate(path), removed)
    rmSync(removed, { recursive: true })
  }
}

/** Runs a program and returns its stdout. If it fails, the error contains its stderr. */
export function execute(program: string, ...args: readonly string[]): string {
  try {
    return execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe', timeout: COMMAND_MS_MAX })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    throw new Error(`${program} is not installed, or not on the PATH`, { cause: error })
  }
}

export function commandStep(purpose: string, program: string, ...args: readonly string[]): Step {
  return { text: `${purpose}: ${[program, ...args].join(' ')}`, run: () => void execute(program, ...args) }
}

export function fileStep(machine: Machine, path: string, purpose: string, text: string): Step {
  return { text: `write ${path}: ${purpose}`, run: () => machine.write(path, text) }
}

export function removalStep(machine: Machine, path: string): Step {
  return { text: `remove ${path}`, run: () => machine.remove(path) }
}
