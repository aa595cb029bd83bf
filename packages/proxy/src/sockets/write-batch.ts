/**
 * The most deferred socket writes that are collected before they are flushed. A larger batch would save no more CPU
 * time, and would delay its first write further.
 */
const WRITES_MAX = 32

interface Writer {
  flush(): void
}

let writers: Writer[] = []
let isScheduled = false

/**
 * Flushes a writer together with others, at the end of this turn of the event loop at the latest. Batched writes are
 * cheaper than writes interleaved with request parsing.
 */
export function flushSoon(writer: Writer): void {
  if (writers.push(writer) >= WRITES_MAX) flushAll()
  else if (!isScheduled) {
    isScheduled = true
    setImmediate(endTurn)
  }
}

function endTurn(): void {
  isScheduled = false
  flushAll()
}

function flushAll(): void {
  const batch = writers
  writers = []
  for (const writer of batch) writer.flush()
}
