/** Where a line of output comes from. Unknown names are empty. */
export interface LineOrigin {
  readonly writtenAtMs: number
  readonly token: string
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
