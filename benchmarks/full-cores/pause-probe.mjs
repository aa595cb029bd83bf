// Loaded into Waiter's processes. It appends a line for each long pause of the event loop, which says where the time went.
import { appendFileSync, readFileSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'

const LOOK_MS = 100
const PAUSE_MS_MIN = 100
const file = process.env.PAUSE_PROBE_FILE

function look() {
  const [ranNs, waitedNs] = readFileSync('/proc/thread-self/schedstat', 'latin1').split(' ').map(Number)
  return { atMs: performance.now(), ranMs: ranNs / 1e6, waitedMs: waitedNs / 1e6 }
}

if (file !== undefined && isMainThread) {
  let last = look()
  setInterval(() => {
    const now = look()
    const pauseMs = now.atMs - last.atMs - LOOK_MS
    const spent = { ranMs: now.ranMs - last.ranMs, waitedMs: now.waitedMs - last.waitedMs }
    last = now
    if (pauseMs < PAUSE_MS_MIN) return
    appendFileSync(file, `${JSON.stringify({ pid: process.pid, atMs: Date.now(), pauseMs, ...spent })}\n`)
  }, LOOK_MS).unref()
}
