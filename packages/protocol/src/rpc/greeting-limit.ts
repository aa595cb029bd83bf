import { InterceptingCall, type Interceptor, type StatusObject, status } from '@grpc/grpc-js'
import { ClusterServiceService } from '../generated/waiter/v1/cluster.ts'
import { CoordinatorServiceService } from '../generated/waiter/v1/coordinator.ts'
import { KeyValueServiceService } from '../generated/waiter/v1/key_value.ts'

/** Streams on which the far side says something unasked. */
const GREETED: ReadonlySet<string> = new Set([
  ClusterServiceService.watchLeader.path,
  CoordinatorServiceService.attach.path,
  CoordinatorServiceService.watchInstances.path,
  KeyValueServiceService.list.path,
  KeyValueServiceService.watch.path,
])

/** Ends a stream that does not begin in time: its caller would wait for ever, and could ask another node instead. */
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
