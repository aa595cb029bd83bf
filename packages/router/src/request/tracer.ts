type Attributes = Readonly<Record<string, string | number | undefined>>

/** The trace data of a finished request. Times are `performance.now()` values. */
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
  /** The `traceparent` header to send to the instance. */
  readonly traceparent: string
  /** Returns false if the span is not sampled or has ended. */
  isRecording(): boolean
  end(report: TraceReport): void
}

/** Exports traces of requests. */
export interface Tracer {
  begin(arrivedAtMs: number, traceparent: string | undefined, tracestate: string | undefined): RequestTrace
  /** Flushes the buffered spans. */
  close(): Promise<void>
}
