import { APP_CONTAINER } from '@waiter/services'
import type { ContainerStatus, Pod, PodSpec } from '../api/objects.ts'
import type { Trouble } from './trouble.ts'

/**
 * Says which other container of a pod is not ready, including native sidecars and injected ones. The service's own
 * container is left out, because Waiter's health checks find out sooner than the kubelet.
 */
export function readSidecarTrouble({ spec, status }: Pod): Trouble | null {
  const isNative = ({ name }: ContainerStatus): boolean =>
    spec?.initContainers?.some(one => one.name === name && one.restartPolicy === 'Always') ?? false
  const unready = [...(status?.initContainerStatuses?.filter(isNative) ?? []), ...(status?.containerStatuses ?? [])]
    .filter(({ name, ready }) => name !== APP_CONTAINER && ready !== true)
    .filter(one => !isDone(one, spec))
    .map(describeUnready)
  return unready.find(({ code }) => code !== null) ?? unready[0] ?? null
}

/** Makes an error of a sidecar that has not been ready for the service's `grace-period-secs`. 0 means no limit. */
export function judgeSidecar(trouble: Trouble, unreadyMs: number, graceSecs: number): Trouble {
  if (trouble.code !== null || graceSecs === 0 || unreadyMs < graceSecs * 1000) return trouble
  return { code: 'sidecar-failed', message: `${trouble.message} after ${graceSecs} seconds` }
}

/**
 * Whether a container has done its work, as one that copies files does. The kubelet restarts it for ever, and it is
 * seldom ready. A probe shows that a container is meant to keep running.
 */
function isDone({ name, state, lastState }: ContainerStatus, spec: PodSpec = {}): boolean {
  const container = [...(spec.containers ?? []), ...(spec.initContainers ?? [])].find(one => one.name === name)
  if (container?.readinessProbe !== undefined || container?.startupProbe !== undefined) return false
  return (state?.terminated ?? lastState?.terminated)?.exitCode === 0
}

function describeUnready({ name, restartCount = 0, state = {}, lastState = {} }: ContainerStatus): Trouble {
  const isBackingOff = state.waiting?.reason === 'CrashLoopBackOff'
  const end = isBackingOff ? lastState.terminated : state.terminated
  if (end === undefined || restartCount === 0) return { code: null, message: `The container ${name} is not ready` }
  const how = end.reason === 'OOMKilled' ? 'has exceeded its memory limit' : `has exited with code ${end.exitCode}`
  return { code: 'sidecar-failed', message: `The container ${name} ${how}` }
}
