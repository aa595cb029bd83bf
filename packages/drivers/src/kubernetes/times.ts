/** The intervals of the scheduler. Tests shorten them. */
export interface Times {
  /** The lifetime of a Kubernetes watch. The API server sends a bookmark event just before it ends the watch. */
  readonly watchSecs: number
  /**
   * A watch that delivers nothing for this long is assumed to have a dead connection. The value exceeds `watchSecs`,
   * after which the API server would have ended a working watch.
   */
  readonly silenceMs: number
  /**
   * How long Waiter waits for the watch event caused by its own write before it reopens the watch as stalled. The event
   * normally arrives within milliseconds.
   */
  readonly echoMs: number
  /** The interval between full lists, which pick up any change that a watch has missed. */
  readonly listEveryMs: number
  /**
   * The interval for reading the Lease as a heartbeat, because an open watch does not prove that the server is working.
   */
  readonly heartbeatMs: number
  /** The interval between rounds of background reconciliation. */
  readonly upkeepMs: number
  /**
   * How long a pod may take to start before Waiter reads its events to find out why, and the interval between such
   * reads. Most containers start sooner.
   */
  readonly eventsMs: number
  /** How long after the deletion of an object its token is deleted. */
  readonly objectGraceMs: number
  /** The interval between attempts for an object that is not ready. */
  readonly objectRetryMs: number
  /** The pause after a failed write of the Service that is a token's DNS name. */
  readonly nameRetryMs: number
  /** The pause after a failed call for a claim that is removed or created again. */
  readonly claimRetryMs: number
  /** How long a pod may serve without its full requests after standby. Then the leader replaces it. */
  readonly restoreMs: number
  /** How long the pod of a task may have an error, such as a failed pull. The kubelet tries again after ten seconds. */
  readonly taskErrorMs: number
  /** The interval between attempts to create the pod of a task while a quota is full. */
  readonly taskRetryMs: number
}

export const TIMES: Times = {
  watchSecs: 30,
  silenceMs: 35_000,
  echoMs: 2_000,
  listEveryMs: 900_000,
  heartbeatMs: 2_000,
  upkeepMs: 1_000,
  eventsMs: 3_000,
  objectGraceMs: 2_000,
  objectRetryMs: 10_000,
  nameRetryMs: 10_000,
  claimRetryMs: 10_000,
  restoreMs: 15_000,
  taskErrorMs: 20_000,
  taskRetryMs: 3_000,
}

/** Writes that no request waits for are delayed this long, so that they do not slow down a cold start. */
export const BACKGROUND_DELAY_MS = 50
