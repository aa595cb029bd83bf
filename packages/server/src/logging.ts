import { mkdirSync, openSync, renameSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Logger } from '@waiter/base'
import pino from 'pino'
import { BackgroundWriter } from './background-writer.ts'

/** Where a process's log goes: to stderr (`--json`), or to a file that is rotated once. */
export type LogTarget =
  | { readonly kind: 'stderr' }
  | { readonly kind: 'file'; readonly path: string; readonly bytesMax: number }

/** The interval between size checks. A log file may exceed its limit by what is written in this time. */
const ROTATION_CHECK_MS = 10_000
const STDERR = 2

/** Fields that could carry a secret, wherever they occur at the first two levels. */
const REDACTED = [
  'clusterSecret',
  '*.clusterSecret',
  'clusterSecrets',
  '*.clusterSecrets',
  'password',
  '*.password',
  'authorization',
  '*.authorization',
  '["x-waiter-authorization"]',
  '*["x-waiter-authorization"]',
  'cookie',
  '*.cookie',
]

/** One logger per process: JSON lines, secrets redacted, size bounded (the file and one older file). */
export function createLogger(name: string, level: string, target: LogTarget): Logger {
  const destination =
    target.kind === 'stderr' ? new BackgroundWriter(STDERR) : new RotatedFile(target.path, target.bytesMax)
  return pino({ name, level, redact: REDACTED }, destination)
}

/** A log file. It is open from the start: a process that ends at once can still write its last lines. */
class RotatedFile {
  readonly #path: string
  readonly #bytesMax: number
  #writer: BackgroundWriter

  constructor(path: string, bytesMax: number) {
    this.#path = path
    this.#bytesMax = bytesMax
    mkdirSync(dirname(path), { recursive: true })
    this.#writer = new BackgroundWriter(openSync(path, 'a'))
    setInterval(() => this.#check(), ROTATION_CHECK_MS).unref()
  }

  write(line: string): void {
    this.#writer.write(line)
  }

  /** Begins a new file when this one is too large, or was removed. */
  #check(): void {
    try {
      const size = statSync(this.#path, { throwIfNoEntry: false })?.size
      if (size !== undefined && size < this.#bytesMax) return
      if (size !== undefined) renameSync(this.#path, `${this.#path}.1`)
      const next = new BackgroundWriter(openSync(this.#path, 'a'))
      this.#writer.end()
      this.#writer = next
    } catch {
      // The disk is full or the directory is gone: the next check tries again.
    }
  }
}
