import { countOf, type ServiceId } from '@waiter/base'
import type { CountedCalls } from '@waiter/services'
import { commandOn, type Finding } from '../diagnosis/trouble.ts'

/** The calls from one token to another, or to one of its tags, in the last minute. */
export interface Call {
  readonly caller: string
  readonly callee: string
  readonly tag: string | null
  /** The versions that have sent and got the calls. */
  readonly 'caller-versions': readonly string[]
  readonly 'callee-versions': readonly string[]
  readonly requests: number
  readonly errors: number
  /** Present if calls wait for an instance of the callee, or have done so. */
  readonly wait?: Finding
}

type Ends = Pick<CountedCalls, 'callee' | 'tag'> & { readonly caller: string }
type CallingVersion = { readonly token: string | undefined; readonly version: string }

/** Sums up the routers' counts for each pair of tokens. A link appears even if it has had no call. */
export function describeCalls(
  links: readonly Ends[],
  counted: readonly CountedCalls[],
  findCaller: (id: ServiceId) => CallingVersion | undefined,
): readonly Call[] {
  const named = counted.map(one => {
    const found = findCaller(one.callerId)
    return { ...one, caller: one.caller ?? found?.token ?? one.callerId, callerVersion: found?.version }
  })
  const keyOf = ({ caller, callee, tag = '' }: Ends): string => `${caller} ${callee} ${tag}`
  const groups = Map.groupBy(named, keyOf)
  const pairs = new Map([...links, ...named].map(ends => [keyOf(ends), ends]))
  return [...pairs.keys()].sort().map(key => {
    const [{ caller, callee, tag = null }, group = []] = [pairs.get(key)!, groups.get(key)]
    const wait = explainWait(pairs.get(key)!, group)
    return {
      caller,
      callee,
      tag,
      'caller-versions': [...new Set(group.flatMap(one => one.callerVersion ?? []))].sort(),
      'callee-versions': [...new Set(group.map(one => one.version))].sort(),
      requests: sumOf(group, 'requests'),
      errors: sumOf(group, 'errors'),
      ...(wait && { wait }),
    }
  })
}

function explainWait({ caller, callee, tag }: Ends, group: readonly CountedCalls[]): Finding | undefined {
  const [starting, full] = [sumOf(group, 'starting'), sumOf(group, 'full')]
  if (starting + full === 0) return undefined
  const secs = (group.reduce((most, one) => Math.max(most, one.waitMsMax), 0) / 1_000).toFixed(1)
  const name = tag === undefined ? callee : `${callee} (${tag})`
  const lead = `In the last minute, ${countOf(starting + full, 'call')} of ${caller} waited up to ${secs} s for ${name}`
  const command = commandOn('explain', callee)
  return starting >= full
    ? {
        cause: 'callee-starting',
        reason: `${lead}, which was starting.`,
        remedy: `Shorten the start of ${callee}, or keep it running.`,
        command,
      }
    : {
        cause: 'callee-full',
        reason: `${lead}, whose instances were full.`,
        remedy: `See what limits ${callee}.`,
        command,
      }
}

function sumOf(group: readonly CountedCalls[], key: 'errors' | 'full' | 'requests' | 'starting'): number {
  return group.reduce((sum, one) => sum + one[key], 0)
}
