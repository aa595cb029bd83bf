import { type EffectiveDescription, healthCheckHost } from '@waiter/services'
import { type ProbeResult, probeHealth } from './health-probe.ts'

/** A request that Waiter itself sends to the service port of an instance. */
export interface InstanceCall {
  readonly effective: EffectiveDescription
  /** The address from the instance's record. A token can choose the path, but never the address. */
  readonly host: string
  readonly port: number
  readonly method: 'GET' | 'POST'
  readonly path: string
  /** The value of `x-waiter-request-type`, such as `busy-check`. */
  readonly purpose: string
  /** The time-out for connecting and receiving the status. */
  readonly timeoutMs: number
  /** Called when the instance has accepted the connection. */
  readonly onConnected?: () => void
}

export type CallInstance = (call: InstanceCall, signal: AbortSignal) => Promise<ProbeResult>

/** Returns the status of the response. The call has no body and no credentials, follows no redirect, and never throws. */
export const callInstance: CallInstance = ({ effective, host, ...call }, signal) =>
  probeHealth(
    {
      ...call,
      hosts: [host],
      proto: effective['backend-proto'],
      authority: healthCheckHost(effective, call.port),
      authorization: undefined,
    },
    signal,
  )
