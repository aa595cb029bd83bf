const CHECK_EVERY_MS = 30_000
/** Heartbeats and gossip take less than half of this share of a core. */
const IDLE_CPU_SHARE_MAX = 0.02
/** Far above the idle share, so that a light load does not cause one collection after another. */
const BUSY_CPU_SHARE_MIN = 0.1
/** The collection stops the process for about 0.1 s. With a larger heap it could take long enough to cause an election. */
const HEAP_BYTES_MAX = 80 * 1024 * 1024

/**
 * Returns the garbage of the start, or of a busy period, to the system when this process becomes idle. It is up to half
 * of the process's memory, and V8 keeps it for minutes.
 */
export function releaseMemoryWhenIdle(collect: () => void = collectGarbage): void {
  let before = process.cpuUsage()
  let isDue = true
  setInterval(() => {
    const { user, system } = process.cpuUsage(before)
    before = process.cpuUsage()
    const share = (user + system) / 1_000 / CHECK_EVERY_MS
    if (share > BUSY_CPU_SHARE_MIN) isDue = true
    if (!isDue || share > IDLE_CPU_SHARE_MAX) return
    isDue = false
    if (process.memoryUsage().heapUsed <= HEAP_BYTES_MAX) collect()
  }, CHECK_EVERY_MS).unref()
}

/** Unlike `gc()`, this needs no flag and also shrinks the heap. The session is inside the process: no port is opened. */
function collectGarbage(): void {
  if (!process.features.inspector) return
  const session = new (process.getBuiltinModule('node:inspector').Session)()
  session.connect()
  // The inspector holds a lock during the callback, and `disconnect` needs it.
  session.post('HeapProfiler.collectGarbage', () => setImmediate(() => session.disconnect()))
}
