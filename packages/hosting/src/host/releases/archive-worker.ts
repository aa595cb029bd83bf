import { spawn } from 'node:child_process'
import { addAbortListener, once } from 'node:events'
import { open } from 'node:fs/promises'
import { devNull } from 'node:os'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { WaiterError } from '@waiter/base'
import { parseJson } from '@waiter/drivers/process-parts'
import type { ArchiveOutcome, ArchiveTask } from './archive-worker-main.ts'
import type { Claim } from './claims.ts'

export interface ArchiveJob {
  readonly task: ArchiveTask
  /** The path of the archive. For packing, it must not exist yet. */
  readonly archive: string
  /** The path of an archive that was packed for the same token, owner and user. It makes packing quicker. */
  readonly earlier?: string | undefined
  readonly directory: string
  readonly claim: Claim
  readonly signal: AbortSignal
}

/**
 * Packs or unpacks a directory in a child process that runs as the service's user. The process has ended when this
 * returns or throws.
 *
 * @throws WaiterError if the archive breaks a rule, else an error with the code of the system
 */
export async function runArchiveJob(job: ArchiveJob): Promise<Extract<ArchiveOutcome, { kind: 'done' }>> {
  const { task, signal } = job
  await using archive = await open(job.archive, task.kind === 'pack' ? 'wx' : 'r', 0o600)
  await using earlier = await open(job.earlier ?? devNull).catch(() => open(devNull))
  signal.throwIfAborted()
  const program = fileURLToPath(new URL('archive-worker-main.ts', import.meta.url))
  const child = spawn(process.execPath, [program, JSON.stringify(task)], {
    cwd: job.directory,
    env: { WAITER_SANDBOX: job.claim.sandbox },
    stdio: ['ignore', 'pipe', 'ignore', archive.fd, earlier.fd],
  })
  if (child.pid === undefined) throw (await once(child, 'error'))[0]
  using _listener = addAbortListener(signal, () => child.kill('SIGKILL'))
  const [output] = await Promise.all([text(child.stdout!), once(child, 'exit')])
  signal.throwIfAborted()
  const outcome = parseJson(output) as ArchiveOutcome | undefined
  if (outcome === undefined) throw new Error(`the process ended with ${child.signalCode ?? `code ${child.exitCode}`}`)
  if (outcome.kind === 'done') return outcome
  const { code, message, status } = outcome
  throw status === undefined ? Object.assign(new Error(message), { code }) : new WaiterError(message, { code, status })
}
