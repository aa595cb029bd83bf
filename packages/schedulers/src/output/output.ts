import type { InstanceId, Millis, ServiceId } from '@waiter/base'

/** Lines that one instance wrote at about the same time. */
export interface OutputChunk {
  /** Increases with each chunk of one source. */
  readonly position: number
  /** By the wall clock of the host. Null: the platform does not record it. */
  readonly timeMs: Millis | null
  readonly serviceId: ServiceId
  readonly instanceId: InstanceId
  /** `waiter`: Waiter wrote this about the instance. */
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
  /** The last position that the reader has of each source. Null: the reader wants the newest lines. */
  readonly after: Readonly<Record<string, number>> | null
  /** A source stops with the chunk that reaches one of these limits. */
  readonly linesMax: number
  readonly charsMax: number
}

/** The answer of one source: the archive of a host, or one file on a platform. */
export interface OutputPage {
  /** A short name of letters and digits. */
  readonly source: string
  /** In the order of their positions. */
  readonly chunks: readonly OutputChunk[]
  /** The newest position of the source. */
  readonly end: number
  /** The source has more than the limits allow. */
  readonly isCut: boolean
}

/** A source that cannot be read does not hide the others. */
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
