import { execFile } from 'node:child_process'
import { rmSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { frameSnapshot, renderSnapshotEntry, type SnapshotEntry } from '../../packages/store/src/port.ts'
import type { StartedWaiter } from '../../packages/testkit/src/index.ts'

const WAITER = fileURLToPath(new URL('../../packages/cli/bin/waiter.mjs', import.meta.url))
const RESTORE_MS_MAX = 600_000
/** `history-length` of former versions, and the present one. */
const VERSIONS = 6
/** Of one version: near the largest that a token may have. */
const VARIABLES = 99
const VARIABLE_CHARS = 500

/** A description of some 50 KB; each `round` is another version. */
export function largeDescription(round: number): Record<string, unknown> {
  const value = `${round}-`.padEnd(VARIABLE_CHARS, 'x')
  const env = Object.fromEntries(Array.from({ length: VARIABLES }, (_, at) => [`VARIABLE_${at}`, value]))
  return { cmd: 'true', cpus: 0.1, mem: 64, version: String(round), name: 'large', env }
}

/** Fills an empty cluster by the way that people have for it: a snapshot is restored. */
export async function storeTokens(
  waiter: StartedWaiter,
  megabytes: number,
): Promise<{ readonly names: readonly string[]; readonly restoreMs: number }> {
  const owner = (await waiter.request({ path: '/waiter-auth' })).text.trim()
  const value = JSON.stringify(tokenRecord(owner))
  const names = Array.from({ length: Math.ceil((megabytes * 1e6) / value.length) }, (_, at) => `large-${at}`)
  return { names, restoreMs: await restoreTokens(waiter, names, () => value) }
}

/** Returns how long the restore took, in milliseconds. */
export function restoreTokens(
  waiter: StartedWaiter,
  names: readonly string[],
  recordOf: (name: string) => string,
): Promise<number> {
  return restoreEntries(
    waiter,
    names.map(name => ({ key: `tokens/${name}`, value: recordOf(name) })),
  )
}

/** Does the same for any records of the store. */
export async function restoreEntries(waiter: StartedWaiter, entries: readonly SnapshotEntry[]): Promise<number> {
  const header = { cluster: 'waiter', release: 'benchmark', created: new Date().toISOString(), entries: entries.length }
  const file = join(waiter.dataDirectory, 'growth.snapshot')
  const output = await open(file, 'wx')
  for await (const piece of frameSnapshot(header, linesOf(entries))) await output.appendFile(piece)
  await output.close()
  const startedAtMs = performance.now()
  await promisify(execFile)(process.execPath, [WAITER, '--url', waiter.url, 'cluster', 'restore', file], {
    timeout: RESTORE_MS_MAX,
  })
  rmSync(file)
  return Math.round(performance.now() - startedAtMs)
}

function* linesOf(entries: readonly SnapshotEntry[]): Generator<Buffer> {
  for (const entry of entries) yield Buffer.from(renderSnapshotEntry(entry))
}

/** As a router stores it. */
function tokenRecord(owner: string): Record<string, unknown> {
  const system = { cluster: 'waiter', root: 'waiter', owner, deleted: false }
  let record: Record<string, unknown> = {}
  for (let round = 1; round <= VERSIONS; round++) {
    const previous = round === 1 ? {} : { previous: record }
    const times = { 'last-update-time': Date.now() - (VERSIONS - round) * 1_000, 'last-update-user': owner }
    record = { ...largeDescription(round), ...system, ...times, ...previous }
  }
  return record
}
