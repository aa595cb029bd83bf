import { InterceptingCall, type Interceptor, type StatusObject, status } from '@grpc/grpc-js'
import { ClusterServiceService } from '../generated/waiter/v1/cluster.ts'
import { CoordinatorServiceService } from '../generated/waiter/v1/coordinator.ts'
import { KeyValueServiceService } from '../generated/waiter/v1/key_value.ts'

/** The streams on which the server sends a first message without being asked. */
const GREETED: ReadonlySet<string> = new Set([
  ClusterServiceService.watchLeader.path,
  CoordinatorServiceService.attach.path,
  CoordinatorServiceService.watchInstances.path,
  KeyValueServiceService.list.path,
  KeyValueServiceService.watch.path,
])

/** Cancels a stream whose first message is late, so that the caller can try another node instead of waiting forever. */
export function limitGreeting(limitMs: number): Interceptor {
  return (options, nextCall) => {
    if (!GREETED.has(options.method_definition.path)) return new InterceptingCall(nextCall(options))
    let timer: NodeJS.Timeout | undefined
    const call = new InterceptingCall(nextCall(options), {
      start: (metadata, _listener, next) => {
        timer = setTimeout(() => call.cancelWithStatus(status.UNAVAILABLE, `silent for ${limitMs} ms`), limitMs)
        next(metadata, {
          onReceiveMessage: (message: unknown, pass: (message: unknown) => void) => {
            clearTimeout(timer)
            pass(message)
          },
          onReceiveStatus: (end: StatusObject, pass: (end: StatusObject) => void) => {
            clearTimeout(timer)
            pass(end)
          },
        })
      },
    })
    return call
  }
}
