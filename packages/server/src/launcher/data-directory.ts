import { randomBytes } from 'node:crypto'
import { chmodSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { attempt, hasErrorCode, WaiterError } from '@waiter/base'
import { DEFAULT_DATA_DIR, openReserve, replaceFile } from '@waiter/base/node'
import { type HostIdentity, openHost } from '@waiter/cluster/host'
import { decodeText } from '@waiter/services'
import { lockDirectory } from './directory-lock.ts'

/** The paths within a data directory. */
export interface DataPaths {
  readonly path: string
  readonly logs: string
  /** The files with this host's identity and the addresses of all control nodes. */
  readonly host: string
  readonly controls: string
  /** The logs of the control nodes, one directory for each. */
  readonly raft: string
  readonly scheduler: string
  /** The archives of releases. The directory is created by the first upload. */
  readonly archives: string
}

/** A data directory that this process has locked. */
export interface DataDirectory {
  readonly paths: DataPaths
  /** The identity of this host, from `host.json`. */
  readonly host: HostIdentity
  /** The secret with which nodes prove cluster membership. It is created once, and only its owner can read it. */
  readonly clusterSecret: string
  /** Unlocks the directory for the next start. */
  release(): void
  /** Locks the directory again after `release`. */
  retake(): void
}

const SECRET_BYTES = 32
const DIRECTORY_MODE = 0o700
/**
 * The permissions of the data directory: other users may traverse it but not list it. The secret files in it are
 * protected by their own permissions.
 */
const PASSABLE_MODE = 0o711

/**
 * Prepares the data directory and locks it for this process.
 *
 * @throws WaiterError WTR_DATA_DIR when it cannot be written or another Waiter uses it
 */
export function openDataDirectory(path: string, terms: SecretTerms = {}): DataDirectory {
  let release: (() => void) | undefined
  try {
    for (const name of ['', 'logs', 'raft', 'scheduler']) makeDirectory(join(path, name))
    if (process.getuid?.() === 0) openToInstances(path)
    openReserve(path)
    if (basename(path) === DEFAULT_DATA_DIR) hideFromUploads(path)
    release = lockDirectory(path)
    return {
      paths: {
        path,
        logs: join(path, 'logs'),
        host: join(path, 'host.json'),
        controls: join(path, 'controls.json'),
        raft: join(path, 'raft'),
        scheduler: join(path, 'scheduler'),
        archives: join(path, 'archives'),
      },
      // The secret comes first, because `host.json` without it means that it was lost.
      clusterSecret: openSecret(join(path, 'cluster-secret'), terms),
      host: openHost(join(path, 'host.json')),
      release: () => {
        release?.()
        release = undefined
      },
      retake: () => {
        release = lockDirectory(path)
      },
    }
  } catch (error) {
    release?.()
    if (error instanceof WaiterError) throw error
    throw new WaiterError(
      `cannot use the data directory ${path}: ${(error as Error).message}. Choose another with --data-dir DIR`,
      { code: 'WTR_DATA_DIR', cause: error },
    )
  }
}

/** Creates a directory and its parents. Node's `recursive` loops forever where mkdir fails with ENOENT (/proc). */
function makeDirectory(path: string, mode = DIRECTORY_MODE, mayNeedParent = true): void {
  try {
    mkdirSync(path, { mode })
  } catch (error) {
    if (hasErrorCode(error, 'EEXIST')) return
    if (!hasErrorCode(error, 'ENOENT') || !mayNeedParent) throw error
    makeDirectory(dirname(path), PASSABLE_MODE)
    makeDirectory(path, mode, false)
  }
}

/**
 * Lets other users traverse the directory. Under root, instances run as other users in directories below it, and many
 * programs, such as git, fail if they cannot access the path of their working directory.
 */
function openToInstances(path: string): void {
  for (const name of ['', 'scheduler']) {
    const directory = join(path, name)
    chmodSync(directory, (statSync(directory).mode & 0o7777) | PASSABLE_MODE)
  }
}

/**
 * Keeps the cluster's secret out of commits and deployments, because the default directory often lies in a project.
 * Under root, the Git and the `waiter` of any user must be able to list the directory to find these files.
 */
function hideFromUploads(path: string): void {
  for (const file of ['.gitignore', '.waiterignore'].map(name => join(path, name))) {
    if (statSync(file, { throwIfNoEntry: false })?.size) continue
    writeFileSync(file, '*\n', { flush: true })
    chmodSync(file, 0o644)
  }
  if (process.getuid?.() === 0) chmodSync(path, (statSync(path).mode & 0o7777) | 0o755)
}

/** Where a cluster's secret comes from. */
export interface SecretTerms {
  /** A file with the secret, copied from another host. */
  readonly secretFile?: string | undefined
  /**
   * True if the cluster secret must match that of other hosts, in which case generating a new one here would be
   * useless.
   */
  readonly isShared?: boolean
}

function openSecret(file: string, { secretFile, isShared = false }: SecretTerms): string {
  const given = secretFile === undefined ? undefined : readGivenSecret(secretFile)
  if (!existsSync(file)) {
    if (given === undefined && isShared)
      throw new WaiterError(
        'a host that joins a cluster needs its secret: --secret-file FILE, a copy of the file cluster-secret in the data ' +
          'directory of any host of the cluster (or password-store-config)',
        { code: 'WTR_NO_SECRET' },
      )
    replaceFile(file, given ?? randomBytes(SECRET_BYTES).toString('hex'), { mode: 0o600, isDurable: true })
  }
  const secret = readFileSync(file, 'utf8').trim()
  if (!SECRET.test(secret))
    throw new WaiterError(`${file} is damaged: restore it from a backup, or from another host of the cluster`, {
      code: 'WTR_DATA_DIR',
    })
  if (given !== undefined && given !== secret)
    throw new WaiterError(`--secret-file ${secretFile}: this data directory has another secret already (${file})`, {
      code: 'WTR_DATA_DIR',
    })
  chmodSync(file, 0o600)
  return secret
}

/** Returns the secret that `openDataDirectory` would use, unless it would make a new one or fail. */
export function peekSecret(path: string, secretFile: string | undefined): string | undefined {
  return attempt(() => readGivenSecret(secretFile ?? join(path, 'cluster-secret')))
}

const SECRET = /^[0-9a-f]{64}$/

function readGivenSecret(file: string): string {
  let text: string
  try {
    text = decodeText(readFileSync(file)).trim()
  } catch (error) {
    throw new WaiterError(`--secret-file ${file}: ${(error as Error).message}`, { code: 'WTR_USAGE', cause: error })
  }
  if (SECRET.test(text)) return text
  throw new WaiterError(`--secret-file ${file}: not a copy of a file cluster-secret (64 hexadecimal digits)`, {
    code: 'WTR_USAGE',
  })
}
