/** The intervals of the scheduler. Tests shorten them. */
export interface Times {
  /** The server ends each watch after this time, and sends a bookmark just before. */
  readonly watchSecs: number
  /** A watch that is silent for longer than it should last has a half-open connection. */
  readonly silenceMs: number
  /** Waiter's own writes normally show up in a watch within milliseconds. After this time the watch is reopened. */
  readonly echoMs: number
  /** A full list repairs anything that a watch has missed. */
  readonly listEveryMs: number
  /** An open watch does not prove that the server works, so the Lease is read this often. */
  readonly heartbeatMs: number
  /** How often unfinished work is looked for. */
  readonly upkeepMs: number
  /** Most containers start within this time. For slower ones, the pod's events are read at this interval. */
  readonly eventsMs: number
}

export const TIMES: Times = {
  watchSecs: 30,
  silenceMs: 35_000,
  echoMs: 2_000,
  listEveryMs: 900_000,
  heartbeatMs: 2_000,
  upkeepMs: 1_000,
  eventsMs: 3_000,
}

/** Writes that no request waits for are delayed this long, so that they do not slow down a cold start. */
export const BACKGROUND_DELAY_MS = 50
