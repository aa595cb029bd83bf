import { hash } from 'node:crypto'
import type { ServiceError } from '@grpc/grpc-js'
import { WaiterError } from '@waiter/base'
import type { BuildEvent, HostOrder, RunningTask, TaskRef } from '@waiter/services'
import {
  type BuildResponse,
  BuildServiceClient,
  type BuildServiceServer,
  BuildServiceService,
} from '../generated/waiter/v1/builds.ts'
import type { MemberAddress } from '../generated/waiter/v1/cluster.ts'
import { callMethod, fromServiceError } from './call-unary.ts'
import { channelOptions } from './channel-options.ts'
import type { NodeAuth } from './node-auth.ts'
import type { RpcService } from './rpc-server.ts'
import { serveStream } from './serve-stream.ts'

/** How long a control process may take to accept a build, before the next one is asked. */
const ACCEPT_MS_MAX = 5_000
/** How long an accepted build may send no event. That is three of its heartbeats. */
const SILENT_MS_MAX = 30_000

type BuildControl = Pick<MemberAddress, 'id' | 'hostId' | 'grpc'>

export interface BuildCall {
  readonly order: HostOrder
  /** The host to ask first. */
  readonly preferredHost?: string | undefined
  /** Ends the call. The build goes on for a while, so that the client can join it again. */
  readonly signal: AbortSignal
}

/** Serves the builds of this host. A draining host takes none. */
export function serveBuilds(host: {
  readonly hostId: string
  drains(): boolean
  follow(order: HostOrder, signal: AbortSignal): AsyncIterable<BuildEvent>
  readonly builds: { list(): readonly RunningTask[]; stop(id: string, why: string): void }
}): RpcService {
  const handlers: BuildServiceServer = {
    build: call =>
      void serveStream(call, async function* (signal) {
        const { hostId, orderJson } = call.request
        if (hostId !== host.hostId || host.drains()) throw interrupted(`The host ${hostId} is stopping or has left.`)
        for await (const event of host.follow(JSON.parse(orderJson), signal)) yield { eventJson: JSON.stringify(event) }
      }),
    listBuilds: (_, respond) => respond(null, { buildsJson: JSON.stringify(host.builds.list()) }),
    stopBuild: ({ request }, respond) => {
      host.builds.stop(request.id, request.why)
      respond(null, {})
    },
  }
  return { definition: BuildServiceService, handlers }
}

/** Lists and stops the builds of all hosts. */
export interface RunningBuilds {
  /** `silentHosts` are those with a control process that has not answered, or that lacks the call. */
  list(): Promise<{ readonly builds: readonly RunningTask[]; readonly silentHosts: readonly string[] }>
  /** @throws WaiterError if no control process of the build's host answers */
  stop(build: TaskRef, why: string): Promise<void>
}

/** Only the control process that runs a build knows it, so each call goes to all that could. */
export function openRunningBuilds(listControls: () => readonly BuildControl[], auth: NodeAuth): RunningBuilds {
  const askEach = <Answer>(controls: readonly BuildControl[], ask: (client: BuildServiceClient) => Promise<Answer>) =>
    Promise.allSettled(
      controls.map(async ({ grpc }) => {
        const client = new BuildServiceClient(grpc, auth.channelCredentials, channelOptions(auth))
        return await ask(client).finally(() => client.close())
      }),
    )
  return {
    list: async () => {
      const controls = listControls()
      const answers = await askEach(controls, client => callMethod(client, 'listBuilds', {}))
      const silent = controls.filter((_, index) => answers[index]!.status === 'rejected')
      return {
        builds: answers.flatMap(answer => (answer.status === 'fulfilled' ? JSON.parse(answer.value.buildsJson) : [])),
        silentHosts: [...new Set(silent.map(({ hostId }) => hostId))],
      }
    },
    stop: async ({ id, place }, why) => {
      const controls = listControls().filter(({ hostId }) => hostId === place)
      const answers = await askEach(controls, client => callMethod(client, 'stopBuild', { id, why }))
      if (answers.some(({ status }) => status === 'fulfilled')) return
      const options = { code: 'WTR_HOST_UNREACHABLE', status: 503, retryable: true } as const
      throw new WaiterError(`The host ${place} does not answer at present.`, options)
    },
  }
}

/**
 * Orders the control processes that may build for a token. All routers get the same order (rendezvous hashing), so two
 * clients that ask at once reach the same process and share one build. The builds of different tokens spread over the
 * hosts, and a change of leader does not affect them.
 */
export function rankBuilders<Control extends BuildControl>(
  controls: readonly Control[],
  token: string,
  preferredHost?: string,
): Control[] {
  const rank = ({ hostId }: Control): string => (hostId === preferredHost ? '' : hash('sha256', `${hostId} ${token}`))
  return controls
    .filter(({ grpc }) => grpc !== '')
    .sort((a, b) => (a.hostId === b.hostId ? a.id - b.id : rank(a) < rank(b) ? -1 : 1))
}

/**
 * Yields the events of a build from the first control process that accepts it.
 *
 * @throws WaiterError the most telling refusal if none accepts, or WTR_BUILD_INTERRUPTED if the connection breaks
 */
export async function* callBuild(
  controls: readonly BuildControl[],
  auth: NodeAuth,
  call: BuildCall,
): AsyncGenerator<BuildEvent> {
  let refusal = interrupted('No host takes builds at present. Try again shortly.')
  for (const control of rankBuilders(controls, call.order.token, call.preferredHost)) {
    if (call.signal.aborted) return
    let isAccepted = false
    try {
      for await (const event of streamBuild(control, auth, call)) {
        isAccepted = true
        yield event
      }
      return
    } catch (cause) {
      if (isAccepted) throw interrupted(`The connection to the host ${control.hostId} broke during the build.`, cause)
      const error = fromServiceError(cause as ServiceError)
      // A busy host may be running the same build by the time that another one has begun it.
      if (error.code === 'WTR_BUILD_BUSY') throw error
      if (!error.retryable) refusal = error
    }
  }
  throw refusal
}

async function* streamBuild(
  { hostId, grpc }: BuildControl,
  auth: NodeAuth,
  { order, signal }: BuildCall,
): AsyncGenerator<BuildEvent> {
  const client = new BuildServiceClient(grpc, auth.channelCredentials, channelOptions(auth))
  const stream = client.build({ hostId, orderJson: JSON.stringify(order) })
  stream.on('error', () => undefined) // A cancelled call reports an error after the loop below has ended.
  const cancel = (): void => stream.cancel()
  signal.addEventListener('abort', cancel)
  let watchdog = setTimeout(cancel, ACCEPT_MS_MAX)
  try {
    for await (const { eventJson } of stream as AsyncIterable<BuildResponse>) {
      clearTimeout(watchdog)
      yield JSON.parse(eventJson) as BuildEvent
      watchdog = setTimeout(cancel, SILENT_MS_MAX)
    }
  } finally {
    clearTimeout(watchdog)
    signal.removeEventListener('abort', cancel)
    cancel()
    client.close()
  }
}

function interrupted(message: string, cause?: unknown): WaiterError {
  return new WaiterError(message, { code: 'WTR_BUILD_INTERRUPTED', status: 503, retryable: true, cause })
}
