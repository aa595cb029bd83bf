import type { Logger } from '@waiter/base'
import { createRpcClients, type MetricFamily, type NodeAuth, serveStream } from '@waiter/protocol'
import type { MeasureInPiecesResponse, RouterServiceClient, RouterServiceServer } from '@waiter/protocol/messages'

/** The timeout for collecting a worker's metrics. It is below Prometheus's default scrape timeout of ten seconds. */
const MEASURE_TIMEOUT_MS = 8_000
/** A worker that is silent for this long is considered hung. */
const SILENCE_MS_MAX = 1_000

/** One chunk of a router's metrics. */
export type Measures = readonly MetricFamily[]

/** The metrics of the node's other workers. */
export interface SiblingMeasures {
  readonly pages: readonly Measures[]
  /** The number of workers that did not respond in time. */
  readonly silent: number
}

/** Serves this worker's metrics to the other workers of its node. */
export function createMeasureHandler(
  measure: () => AsyncIterable<Measures>,
): Pick<RouterServiceServer, 'measureInPieces'> {
  return {
    measureInPieces: call =>
      void serveStream(call, async function* () {
        for await (const piece of measure()) yield { families: [...piece] }
      }),
  }
}

/** Collects metrics from the other workers of this node. */
export class Siblings {
  readonly #auth: NodeAuth
  readonly #log: Logger
  #clients: readonly RouterServiceClient[] = []
  #addresses: readonly string[] = []

  constructor(auth: NodeAuth, log: Logger) {
    this.#auth = auth
    this.#log = log
  }

  get addresses(): readonly string[] {
    return this.#addresses
  }

  /** Replaces the list of worker addresses. */
  set(addresses: readonly string[]): void {
    this.close()
    this.#addresses = addresses
    this.#clients = addresses.map(createRpcClients(this.#auth).router)
  }

  async measure(): Promise<SiblingMeasures> {
    const answers = await Promise.allSettled(this.#clients.map(askInPieces))
    const failures = answers.filter(answer => answer.status === 'rejected')
    for (const { reason } of failures)
      this.#log.info({ err: reason }, 'could not collect metrics from another worker of this node')
    const pages = answers.flatMap(answer => (answer.status === 'fulfilled' ? answer.value : []))
    return { pages, silent: failures.length }
  }

  close(): void {
    for (const client of this.#clients) client.close()
    this.#clients = []
  }
}

async function askInPieces(client: RouterServiceClient): Promise<readonly Measures[]> {
  const pieces: Measures[] = []
  const call = client.measureInPieces({}, { deadline: Date.now() + MEASURE_TIMEOUT_MS })
  const silence = setTimeout(() => call.cancel(), SILENCE_MS_MAX)
  try {
    for await (const { families } of call as AsyncIterable<MeasureInPiecesResponse>) {
      silence.refresh()
      pieces.push(families)
    }
    return pieces
  } finally {
    clearTimeout(silence)
  }
}
