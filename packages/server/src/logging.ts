import { appendFileSync, mkdirSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Logger } from '@waiter/base'
import pino from 'pino'
import { BackgroundWriter } from './background-writer.ts'
import { LogFile } from './log-file.ts'

/** Where a process's log goes: to stderr (`--json`), or to a file that is rotated once. */
export type LogTarget =
  { readonly kind: 'stderr' } | { readonly kind: 'file'; readonly path: string; readonly bytesMax: number }

const FILE_MODE = 0o666
const STDERR = 2

/** Fields that could carry a secret, wherever they occur at the first two levels. */
const REDACTED = [
  'clusterSecret',
  '*.clusterSecret',
  'clusterSecrets',
  '*.clusterSecrets',
  'storeSecrets',
  '*.storeSecrets',
  'password',
  '*.password',
  'authorization',
  '*.authorization',
  '["x-waiter-authorization"]',
  '*["x-waiter-authorization"]',
  'cookie',
  '*.cookie',
]

/** Creates the logger of a process. It writes JSON lines, redacts secrets, and keeps at most one rotated file. */
export function createLogger(name: string, level: string, target: LogTarget): Logger {
  const destination =
    target.kind === 'stderr' ? new BackgroundWriter(STDERR) : openLogFile(target.path, target.bytesMax)
  return pino({ name, level, redact: REDACTED }, destination)
}

/** @throws if the file cannot be created */
function openLogFile(path: string, bytesMax: number): { write(line: string): void } {
  mkdirSync(dirname(path), { recursive: true })
  appendFileSync(path, '', { mode: FILE_MODE })
  // Write each line at once instead of batching, because the last lines before the process is killed matter most.
  const file = new LogFile({
    path,
    bytesMax,
    filesMax: 2,
    mode: FILE_MODE,
    flushBytes: 1,
    nowMs: () => performance.now(),
  })
  process.on('exit', () => file.flushAtExit())
  return {
    write: line => {
      const bytes = Buffer.from(line)
      file.append(bytes, bytes.length)
    },
  }
}
