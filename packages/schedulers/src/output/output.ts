import type { InstanceId, Millis, ServiceId } from '@waiter/base'

/** Lines that one instance wrote at about the same time. */
export interface OutputChunk {
  /** The chunk's sequence number within its source, which is a host's output archive or one log file on a platform. */
  readonly position: number
  /** The write time by the host's wall clock, or null if the platform does not record it. */
  readonly timeMs: Millis | null
  readonly serviceId: ServiceId
  readonly instanceId: InstanceId
  /** The stream `waiter` contains Waiter's own messages about the instance. */
  readonly stream: 'stdout' | 'stderr' | 'waiter'
  /** The lines, without the final line feed. */
  readonly text: string
}

export interface OutputQuery {
  readonly serviceIds: readonly ServiceId[]
  /** A suffix of an instance id. Empty selects all instances. */
  readonly instance: string
  readonly sinceMs: Millis
  readonly untilMs: Millis
  /** The last position already read from each source. Null requests the newest lines. */
  readonly after: Readonly<Record<string, number>> | null
  /** The limits on lines and characters returned per output source. The chunk that reaches a limit is the last one. */
  readonly linesMax: number
  readonly charsMax: number
}

/** A page of output from one source, which is a host's archive or one file on a platform. */
export interface OutputPage {
  /** The name of the source: a short alphanumeric string. */
  readonly source: string
  /** The chunks, sorted by position. */
  readonly chunks: readonly OutputChunk[]
  /** The newest position of the source. */
  readonly end: number
  /** True if the page was truncated to fit the query's limits. */
  readonly isCut: boolean
}

/** A page, or a warning for an unreadable source, so that the other sources can still be shown. */
export type OutputAnswer = OutputPage | { readonly warning: string }

/** Turns a failure into a warning. */
export async function readOrWarn(
  what: string,
  read: () => Promise<readonly OutputAnswer[] | undefined>,
): Promise<readonly OutputAnswer[]> {
  try {
    return (await read()) ?? []
  } catch (error) {
    return [{ warning: `Cannot read the logs of ${what}: ${(error as Error).message}` }]
  }
}
