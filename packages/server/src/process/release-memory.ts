const CHECK_EVERY_MS = 30_000
/**
 * The fraction of one CPU core below which the process counts as idle. Heartbeats and gossip alone use less than half
 * of this.
 */
const IDLE_CPU_SHARE_MAX = 0.02
/**
 * The fraction of one CPU core from which the process counts as busy. It is far above the idle threshold, so that light
 * load does not trigger repeated garbage collections.
 */
const BUSY_CPU_SHARE_MIN = 0.1
/**
 * The largest heap for which an idle process forces a garbage collection. At this size the collection pauses the
 * process for about 0.1 s; a longer pause could cause a Raft election.
 */
const HEAP_BYTES_MAX = 80 * 1024 * 1024
/** By how much light use must grow the heap for another collection. */
const GROWTH_BYTES_MIN = 3 * 1024 * 1024

/**
 * Runs a garbage collection when the process becomes idle after startup or a busy period. Garbage can be half of the
 * process's memory, and V8 would keep it for minutes.
 *
 * Light use is followed by a collection if it has grown the heap to a new size. That size only rises, so steady light
 * load does not pause the process again and again.
 *
 * A large heap is collected by V8 itself, in small steps. It is told to save memory until the next check.
 *
 * While the process stays idle, only its young generation is collected. A router's has a fixed size, and the garbage of
 * gossip and keepalive pings would touch all of it within minutes.
 */
export function releaseMemoryWhenIdle(
  collect: (onDone: () => void) => void = collectGarbage,
  collectYoung: () => void = collectYoungGarbage,
  saveMemory: (isOn: boolean) => void = setMemorySaver,
): void {
  let before = process.cpuUsage()
  let isDue = true
  let isSaving = false
  let knownBytes = 0
  const noteSize = (): void => {
    knownBytes = Math.max(knownBytes, process.memoryUsage().heapUsed)
  }
  setInterval(() => {
    if (isSaving) saveMemory(false)
    isSaving = false
    const { user, system } = process.cpuUsage(before)
    before = process.cpuUsage()
    const share = (user + system) / 1_000 / CHECK_EVERY_MS
    if (share > BUSY_CPU_SHARE_MIN) isDue = true
    if (share > IDLE_CPU_SHARE_MAX) return
    collectYoung()
    const { heapUsed } = process.memoryUsage()
    if (heapUsed > HEAP_BYTES_MAX) isSaving = isDue
    else if (isDue) collect(noteSize)
    else if (heapUsed > knownBytes + GROWTH_BYTES_MIN) {
      knownBytes = heapUsed
      collect(noteSize)
    }
    if (isSaving) saveMemory(true)
    isDue = false
  }, CHECK_EVERY_MS).unref()
}

/** In this mode, V8 starts to shrink a heap that has grown at its next look, which comes every 8 s. */
function setMemorySaver(isOn: boolean): void {
  process.getBuiltinModule('node:v8').setFlagsFromString(isOn ? '--memory-saver-mode' : '--no-memory-saver-mode')
}

/** Only routers and control processes have `gc`. In the others, V8 shrinks the young generation itself. */
function collectYoungGarbage(): void {
  globalThis.gc?.({ type: 'minor' })
}

/**
 * Collects garbage through an in-process inspector session, which opens no port. Unlike `gc()`, it needs no flag and
 * shrinks the heap.
 */
function collectGarbage(onDone: () => void): void {
  if (!process.features.inspector) return
  const session = new (process.getBuiltinModule('node:inspector').Session)()
  session.connect()
  // Disconnect later, because the inspector holds a lock during the callback and `disconnect` needs that lock.
  session.post('HeapProfiler.collectGarbage', () =>
    setImmediate(() => {
      session.disconnect()
      onDone()
    }),
  )
}
