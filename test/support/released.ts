import { execFileSync, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { chmodSync, existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { brotliDecompressSync } from 'node:zlib'
import { guestEnvironment, type StartWaiterOptions } from '@waiter/testkit'

/** The commit of each release, oldest first. 0.2.0 reports itself as 0.1.0. */
export const COMMITS = {
  '0.1.0': 'ea603dc',
  '0.2.0': '71d9f08',
  '0.3.0': '399fad7a',
  '0.4.0': 'e82b2bf5',
  '0.5.0': 'c9e3f7d1',
  '0.6.0': '4f6a8b9b',
} as const
export type Release = keyof typeof COMMITS
export const RELEASES = Object.keys(COMMITS) as readonly Release[]
export const LATEST_RELEASE = RELEASES.at(-1) as Release
/** Whether a release has `waiter deploy`, secrets, data directories, automatic certificates and the history. */
export const canDeploy = (release: Release): boolean => RELEASES.indexOf(release) >= RELEASES.indexOf('0.3.0')
/** Whether a release has `release-cmd`, `keep` and `waiter run`. */
export const hasTasks = (release: Release): boolean => RELEASES.indexOf(release) >= RELEASES.indexOf('0.4.0')
/** Whether a release has `auto-keep`, fixed directories, set-aside files and stored levels. */
export const hasAutoKeep = (release: Release): boolean => RELEASES.indexOf(release) >= RELEASES.indexOf('0.5.0')
/** Whether a release has tags, trials and `automatic-keys`. */
export const hasTags = (release: Release): boolean => RELEASES.indexOf(release) >= RELEASES.indexOf('0.6.0')

export const ROOT: string = fileURLToPath(new URL('../../', import.meta.url))
/** Git ignores this folder. It cannot be in `node_modules`, where Node does not strip types. */
const PROGRAMS = join(ROOT, '.tap', 'released')

/** Not a user of any machine: the ids of services do not depend on who runs the tests. */
export const RECORDED_USER = 'recorded-user'
/** What the data of releases before 0.3.0 were written with. */
export const RECORDED_CONFIG = { 'authenticator-config': { 'one-user': { 'run-as-user': RECORDED_USER } } }

/** What the release answered about what it had stored, by path. */
export type Answers = Readonly<Record<string, { readonly status: number; readonly body?: unknown }>>

/** What the release answered to several users (see `test/released/team.ts`). */
export interface RecordedTeam {
  /** By user. */
  readonly answers: Readonly<Record<string, Answers>>
  /** Of the blog's certificate. */
  readonly fingerprint: string
  /** The number of requests in the blog's history. */
  readonly requests: number
  /** When the recording ended. */
  readonly atMs: number
}

/** The task ids of the newest release steps (see `test/released/notes.ts`). */
export interface RecordedSteps {
  /** Of the notes. */
  readonly succeeded: string
  /** Of the ledger. */
  readonly failed: string
}

/** What the release has done unasked (see `albums.ts` and `kiosk.ts` in `test/released`). */
export interface RecordedFindings {
  /** The id of the set-aside entry. */
  readonly draftId: string
  /** The learned level. */
  readonly level: number
}

/** A folder that goes when `remove` is called. */
export interface Unpacked {
  readonly path: string
  remove(): void
}

export const archiveOf = (release: Release, name: 'programs' | 'data'): string =>
  join(ROOT, 'test', 'released', release, `${name}.tar.br`)

/** The pages of the latest release's manual, as one text. */
export const MANUAL: string = join(ROOT, 'test', 'released', 'manual.md.br')

/** Names the defaults of a release's chart. They are recorded since 0.4.0. */
export const chartValuesOf = (release: Release): string => join(ROOT, 'test', 'released', release, 'chart-values.yaml')

export interface ReleasedPrograms {
  readonly path: string
  /** Makes `startWaiter` run these programs. */
  readonly options: Pick<StartWaiterOptions, 'programs' | 'environment'>
}

/**
 * Unpacks and builds the programs of a release, unless an earlier test has. All tests share the folder, and so its
 * compile cache. The programs get the libraries and the Node that they have pinned, from the npm registry.
 */
export function unpackPrograms(release: Release): ReleasedPrograms {
  const hash = createHash('sha256').update(readFileSync(archiveOf(release, 'programs')))
  const path = join(PROGRAMS, `${release}-${hash.digest('hex').slice(0, 12)}`)
  if (!existsSync(path)) installPrograms(release, path)
  // Since 0.3.0, the first command bundles the programs. Without the lock, all that start together would do that work.
  if (canDeploy(release) && !existsSync(join(path, 'dist/.fingerprint')))
    execFileSync('flock', [path, process.execPath, join(path, 'packages/cli/bin/waiter.mjs'), '--version'], {
      stdio: 'pipe',
    })
  // 0.1.0 runs users without an account as root, and has no guest account.
  const environment = release === '0.1.0' ? {} : guestEnvironment(ROOT)
  return { path, options: { programs: path, environment } }
}

function installPrograms(release: Release, path: string): void {
  mkdirSync(PROGRAMS, { recursive: true })
  const draft = unpack(release, 'programs', PROGRAMS)
  try {
    const options = ['--omit=dev', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-package-lock']
    execFileSync('npm', ['install', '--prefix', draft.path, '--loglevel=error', ...options], { stdio: 'pipe' })
    renameSync(draft.path, path)
  } catch (error) {
    draft.remove()
    // Another test may have been faster.
    if (!existsSync(path)) throw error
  }
}

/** What the released programs stored (see `test/released/record.ts`). */
export interface ReleasedData extends Unpacked {
  /** Of three control nodes. */
  readonly dataDirectory: string
  readonly answers: Answers
  /** What `waiter cluster snapshot` wrote. */
  readonly snapshot: Buffer
  /** Undefined for releases before 0.3.0. */
  readonly team: RecordedTeam | undefined
  /** Undefined for releases before 0.4.0. */
  readonly steps: RecordedSteps | undefined
  /** Undefined for releases before 0.5.0. */
  readonly findings: RecordedFindings | undefined
}

export function unpackData(release: Release): ReleasedData {
  const unpacked = unpack(release, 'data', tmpdir())
  const read = (name: string): Buffer => readFileSync(join(unpacked.path, name))
  const dataDirectory = join(unpacked.path, 'waiter')
  const guest = guestEnvironment(ROOT)['WAITER_SCHEDULER_CONFIG__PROCESS__GUEST_ACCOUNT']
  // The archive has no owners, but a token's data directory and set-aside entries must belong to the account of its service.
  if (guest !== undefined)
    for (const path of globSync(['app-data/*', 'scheduler/aside/+([0-9a-f])'], { cwd: dataDirectory }))
      execFileSync('chown', ['-R', `${guest}:`, join(dataDirectory, path)])
  return {
    ...unpacked,
    dataDirectory,
    team: canDeploy(release) ? JSON.parse(read('team.json').toString()) : undefined,
    steps: hasTasks(release) ? JSON.parse(read('steps.json').toString()) : undefined,
    findings: hasAutoKeep(release) ? JSON.parse(read('findings.json').toString()) : undefined,
    answers: JSON.parse(read('answers.json').toString()),
    snapshot: read('cluster.snapshot'),
  }
}

function unpack(release: Release, name: 'programs' | 'data', parent: string): Unpacked {
  const path = mkdtempSync(join(parent, `waiter-released-${name}-`))
  const remove = (): void => rmSync(path, { recursive: true, force: true, maxRetries: 5 })
  const tar = spawnSync('tar', ['-x', '-C', path], {
    input: brotliDecompressSync(readFileSync(archiveOf(release, name))),
  })
  // Services of other users have their directories below; the archive has set other rights.
  if (tar.status === 0) {
    chmodSync(path, 0o711)
    return { path, remove }
  }
  remove()
  throw new Error(`cannot unpack ${archiveOf(release, name)}: ${tar.error?.message ?? tar.stderr}`)
}
