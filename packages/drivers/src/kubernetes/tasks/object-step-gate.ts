// The status of an object outlasts Waiter's store, so it has the last word on whether a release step may run.
import {
  isSingleInstance,
  isStepOpen,
  namespaceUser,
  type ObjectName,
  type ServiceDefinition,
  type StepRun,
} from '@waiter/services'
import { readListedSteps } from '@waiter/status/objects'
import type { ApiClient } from '../api/api-client.ts'
import { hasStatus } from '../api/api-error.ts'
import { fetchObject, writeStatus } from '../objects/object-api.ts'
import { objectOfService } from '../spec/access.ts'

/** Reads the finished runs from the status of a service's object, if it has one. */
export async function fetchFinishedRuns(
  api: ApiClient,
  { core, effective }: ServiceDefinition,
  place: string,
): Promise<readonly StepRun[]> {
  const name = objectOfService(effective)
  if (name === undefined) return []
  const listed = (await fetchObject(api, name))?.status.releaseSteps ?? []
  const facts = { owner: namespaceUser(name.namespace), place, isExclusive: isSingleInstance(core) }
  const closed = listed.filter(step => !isStepOpen(step))
  return readListedSteps(closed, facts)
}

/**
 * Names a pod in an object's status as the only one that may run the command of a step.
 *
 * @returns `unlisted` until the reconciler has listed the run, `taken` if the status names another pod, and `gone`
 *   without the object
 */
export async function registerStepPod(
  api: ApiClient,
  name: ObjectName,
  task: string,
  pod: string,
): Promise<'registered' | 'unlisted' | 'taken' | 'gone'> {
  const object = await fetchObject(api, name)
  if (object === undefined) return 'gone'
  const { releaseSteps: steps = [] } = object.status
  const step = steps.find(one => one.task === task)
  if (step?.pod !== undefined) return step.pod === pod ? 'registered' : 'taken'
  if (step === undefined || !isStepOpen(step)) return 'unlisted'
  const releaseSteps = steps.map(one => (one === step ? { ...one, pod } : one))
  try {
    await writeStatus(api, object, { ...object.status, releaseSteps })
    return 'registered'
  } catch (error) {
    if (hasStatus(error, 409)) return 'unlisted'
    throw error
  }
}
