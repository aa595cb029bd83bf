import type { PlatformResource, ServiceRecord } from '@waiter/schedulers'
import type { QueueEntry } from './messages.ts'

const RESOURCE_OF_REASON: ReadonlyMap<string, PlatformResource> = new Map([
  ['InsufficientCpus', 'cpus'],
  ['InsufficientMemory', 'mem'],
  ['InsufficientGpus', 'gpus'],
  ['InsufficientPorts', 'ports'],
])

export function readDeclineReasons(entry: QueueEntry | undefined): readonly string[] {
  const steps = entry?.processedOffersSummary?.rejectSummaryLastOffers ?? []
  return steps.filter(({ declined }) => declined > 0).map(({ reason }) => reason)
}

export function describeDeclines(reasons: readonly string[]): Pick<ServiceRecord, 'startTrouble' | 'noRoom'> {
  const resources = reasons.flatMap(reason => RESOURCE_OF_REASON.get(reason) ?? [])
  const message = `Marathon finds no matching offer: ${reasons.join(', ')}`
  return {
    startTrouble: reasons.length === 0 ? null : { cause: 'unschedulable', message },
    ...(resources.length > 0 && { noRoom: { place: 'agents', resources } }),
  }
}
