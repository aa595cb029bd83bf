import { PARAMETERS } from '../keys/key-table.ts'
import { type PodCheck, type PodFieldsConfig, startInspection } from '../keys/pods/pod-checks.ts'
import { cpuLimitOf } from '../keys/pods/pod-template.ts'
import type { Inspection } from '../keys/pods/shapes.ts'
import type { ServiceDescription } from '../model/description.ts'

const MILLICPUS = 1000
const POD_PARAMETERS = PARAMETERS.flatMap(({ name, check }) =>
  'shape' in check ? [{ name, shape: (check as PodCheck<unknown>).shape }] : [],
)

/**
 * Lists the problems in a description's pod parameters, and the resources in them that need an administrator's grant.
 */
export function inspectPodParameters(description: ServiceDescription, config: PodFieldsConfig = {}): Inspection {
  const found = startInspection(config.extraPodFields ?? [], description['service-account'])
  for (const { name, shape } of POD_PARAMETERS)
    if (description[name] !== undefined) shape(description[name], name, found)
  return found
}

/** Reports a CPU limit below the CPU request, for which Kubernetes would refuse the pods. */
export function findCpuLimitConflict(description: ServiceDescription): string | undefined {
  const { cpus = 0 } = description
  const limit = cpuLimitOf(description['pod-template'])
  if (limit === undefined) return undefined
  const millicpus = limit.endsWith('m') ? Number(limit.slice(0, -1)) : Math.round(Number(limit) * MILLICPUS)
  if (millicpus >= Math.max(1, Math.round(cpus * MILLICPUS))) return undefined
  return `resources.limits.cpu of the container app in pod-template (${limit}) must be positive and at least cpus (${cpus})`
}
