/** The fork server's entry point. It has few imports, because the cost of a fork grows with the process's memory. */
import { flushCompileCache } from 'node:module'
import { type Exit, type ShellSpawn, spawnShell, type Warn } from './spawn-shell.ts'

export interface ForkRequest {
  readonly id: number
  readonly wanted: ShellSpawn
}

export type ForkReport =
  | { readonly kind: 'ready' }
  | { readonly kind: 'started'; readonly id: number; readonly pid: number; readonly startTicks: number }
  | { readonly kind: 'failed'; readonly id: number; readonly message: string; readonly code: string | undefined }
  | { readonly kind: 'exited'; readonly id: number; readonly exit: Exit | null }
  | { readonly kind: 'warning'; readonly warning: Parameters<Warn> }

serve()

function serve(): void {
  const schedulerPid = process.ppid
  process.on('disconnect', () => process.exit())
  process.on('message', (request: ForkRequest) => {
    // Drop requests from a scheduler that has died, because its successor would not know about these processes.
    if (process.ppid === schedulerPid) void start(request)
  })
  // Flush the compile cache now. Node would write it on a normal exit, but this server is always killed.
  flushCompileCache()
  report({ kind: 'ready' })
}

async function start({ id, wanted }: ForkRequest): Promise<void> {
  try {
    const { pid, startTicks, exited } = await spawnShell(wanted, (...warning) => report({ kind: 'warning', warning }))
    report({ kind: 'started', id, pid, startTicks })
    report({ kind: 'exited', id, exit: await exited })
  } catch (cause) {
    const { message, code } = cause as NodeJS.ErrnoException
    report({ kind: 'failed', id, message, code })
  }
}

function report(message: ForkReport): void {
  process.send?.(message, () => undefined) // a failed send is followed by 'disconnect'
}
