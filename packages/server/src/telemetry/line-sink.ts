/** Where a line of output comes from. */
export interface LineOrigin {
  readonly writtenAtMs: number
  readonly serviceId: string
  readonly serviceName: string
  readonly version: string
  readonly instanceId: string
  readonly stream: string
}

/** A destination for the output of instances. `write` must not block. */
export interface LineSink {
  write(line: string, origin: LineOrigin): void
  close?(): Promise<void>
}
