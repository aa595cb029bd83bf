type Attributes = Readonly<Record<string, string | number | undefined>>

/** What happened to a request. Times are those of `performance.now()`. */
export interface TraceReport {
  readonly name: string
  readonly cid: string
  readonly endedAtMs: number
  readonly attributes: Attributes
  /** Undefined unless Waiter or the instance has failed. */
  readonly errorType: string | undefined
  readonly phases: readonly (readonly [name: string, fromMs: number, toMs: number])[]
}

/** The span of one request. It is exported only if it is ended. */
export interface RequestTrace {
  /** The header for the instance. */
  readonly traceparent: string
  /** False if it is not sampled, or has ended. */
  isRecording(): boolean
  end(report: TraceReport): void
}

/** Exports traces of requests. */
export interface Tracer {
  begin(arrivedAtMs: number, traceparent: string | undefined, tracestate: string | undefined): RequestTrace
  /** Sends the spans that still wait. */
  close(): Promise<void>
}
