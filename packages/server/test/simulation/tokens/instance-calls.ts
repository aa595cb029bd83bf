/** The requests that reach instances outside the proxy engine: the leader's busy checks and the routers' scheduled calls. */
import { EventEmitter } from 'node:events'
import type { RequestOptions } from 'node:http'
import type { CallInstance } from '@waiter/schedulers'
import type { SimProcess } from '../sim-time.ts'
import type { TokenWorld } from './token-world.ts'

const CALL_MS_MAX = 5_000

/** Returns the port through which a leader asks instances whether they are busy. */
export function connectBusyChecks(world: TokenWorld, process: SimProcess): CallInstance {
  return async ({ host, port, timeoutMs }) => {
    if (world.isCut(process.host, host)) {
      await process.delay(timeoutMs)
      return { kind: 'timeout', host: null }
    }
    await process.delay(world.network.latencyMs())
    const instance = world.instances.get(port)
    const status = instance?.isBusy ? 409 : 200
    const isListening = instance?.isListening
    await process.delay(world.network.latencyMs())
    return isListening ? { kind: 'response', host, status } : { kind: 'refused' }
  }
}

/** Takes the place of `http.request`, with which a router sends a scheduled call. */
export function requestFromInstance(
  world: TokenWorld,
  { host, port, headers, signal }: RequestOptions,
  onResponse: (response: unknown) => void,
): EventEmitter {
  const { clock, host: from } = world.time.current!
  const request = new EventEmitter()
  const fail = (error: unknown): void => clock.soon(() => request.emit('error', error))
  signal?.addEventListener('abort', () => fail(signal.reason))
  const end = (): void => {
    const instance = world.instances.get(Number(port))
    if (world.isCut(from, String(host))) return
    if (instance?.isListening !== true) {
      fail(Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }))
      return
    }
    const tookMs = instance.callMs ?? 5 + world.random.below(CALL_MS_MAX)
    world.checks.called(instance, String((headers as Record<string, string>)['x-waiter-schedule']))
    instance.serve(clock, tookMs, {
      onAnswer: statusCode => onResponse(Object.assign([], { statusCode, headers: {} })),
      onReset: () => fail(new Error('reset')),
    })
  }
  return Object.assign(request, { end })
}
