import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { Test } from 'tap'

/** Files by path. An object is written as JSON. */
export type Files = Readonly<Record<string, string | Buffer | object>>

export function writeFiles(directory: string, files: Files): string {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true })
    const isRaw = typeof content === 'string' || Buffer.isBuffer(content)
    writeFileSync(join(directory, path), isRaw ? content : JSON.stringify(content))
  }
  return directory
}

/** Creates a temporary folder that is removed when the test ends. */
export function createFolder(t: Test, files: Files): string {
  const directory = mkdtempSync(join(tmpdir(), 'waiter-folder-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  return writeFiles(directory, files)
}
