import type { InstanceId } from '@waiter/base'
import type { StandbyNote } from '@waiter/schedulers'
import { isJsonObject, type JsonObject } from '@waiter/services'
import { parseJson } from '../../parse-json.ts'
import type { Pod } from '../api/objects.ts'
import { ANNOTATIONS } from '../spec/names.ts'
import {
  covers,
  listSizedContainers,
  type PodRequests,
  pickRequests,
  type SizedContainer,
} from '../spec/standby-requests.ts'

/** The state of a pod whose requests Waiter has begun to shrink, until its node has granted them in full again. */
export interface Shrinkage {
  /** The requests that the pod had before. */
  readonly full: PodRequests
  /** Set while the pod is on standby. Without it, the pod must get its full requests back. */
  readonly standby: { readonly instanceId: InstanceId; readonly note: StandbyNote } | null
  /** True if the pod's spec has the full requests. */
  readonly isRequested: boolean
  /** True if the kubelet reports the full requests. */
  readonly isGranted: boolean
}

/** Returns null for a pod that has its ordinary size. A damaged annotation counts as a missing one. */
export function readShrinkage({ metadata, spec, status }: Pod): Shrinkage | null {
  const stored = parseObject(metadata.annotations?.[ANNOTATIONS.fullRequests])
  if (stored === undefined) return null
  const containers = listSizedContainers(spec)
  const read = (value: unknown) => pickRequests(isJsonObject(value) ? value : undefined)
  const full = Object.fromEntries(containers.map(({ name }) => [name, read(stored[name])]))
  const statuses = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])]
  const grantedTo = ({ name, resources }: SizedContainer) => {
    const reported = statuses.find(one => one.name === name)
    return reported?.allocatedResources ?? reported?.resources?.requests ?? resources?.requests
  }
  return {
    full,
    standby: readNote(parseObject(metadata.annotations?.[ANNOTATIONS.standby])),
    isRequested: containers.every(({ name, resources }) => covers(resources?.requests, full[name])),
    isGranted: containers.every(one => covers(grantedTo(one), full[one.name])),
  }
}

export function renderStandby(instanceId: InstanceId, note: StandbyNote): string {
  return JSON.stringify({ instanceId, ...note })
}

function readNote({ instanceId, sinceMs, lastRequestMs, wakes, sleptSeconds }: JsonObject = {}): Shrinkage['standby'] {
  const note = { sinceMs, lastRequestMs, wakes, sleptSeconds }
  const isWhole = typeof instanceId === 'string' && Object.values(note).every(Number.isFinite)
  return isWhole ? { instanceId, note: note as StandbyNote } : null
}

function parseObject(text: string | undefined): JsonObject | undefined {
  if (text === undefined) return undefined
  const value = parseJson(text)
  return isJsonObject(value) ? value : undefined
}
