// The rules by which GKE and OpenShift judge objects, as their public sources state them. Neither platform runs in the tests.
import type { Manifest } from './manifests.ts'
import { find } from './render-chart.ts'

/** The first id of a range that OpenShift could give to a namespace. No image has an account with it. */
export const ASSIGNED_ID = 1_000_680_000
const RANGE_SIZE = 10_000
const ALLOWED_VOLUMES = ['configMap', 'downwardAPI', 'emptyDir', 'persistentVolumeClaim', 'projected', 'secret']

/**
 * Lists the fields of a pod for which the policy `restricted-v2` refuses it. OpenShift fills in each field that a pod
 * leaves out, so only the values that it names can be wrong.
 *
 * Sources: `bindata/bootkube/scc-manifests` in github.com/openshift/cluster-kube-apiserver-operator has the policy, and
 * `pkg/securitycontextconstraints/sccmatching` in github.com/openshift/apiserver-library-go applies it.
 */
export function listOpenShiftRefusals(spec: Manifest): string[] {
  const { fsGroup = ASSIGNED_ID, ...ofPod } = spec.securityContext ?? {}
  const ofContainers = [...(spec.initContainers ?? []), ...spec.containers].flatMap(container => {
    const context = { ...ofPod, ...container.securityContext }
    const { runAsUser = ASSIGNED_ID, capabilities, seccompProfile = { type: 'RuntimeDefault' } } = context
    return [
      (runAsUser < ASSIGNED_ID || runAsUser >= ASSIGNED_ID + RANGE_SIZE) && 'runAsUser',
      capabilities?.add?.some((name: string) => name !== 'NET_BIND_SERVICE') && 'capabilities',
      seccompProfile.type !== 'RuntimeDefault' && 'seccompProfile',
      container.ports?.some(({ hostPort }: Manifest) => hostPort) && 'hostPort',
      ...['privileged', 'allowPrivilegeEscalation', 'seLinuxOptions'].filter(name => context[name]),
    ]
  })
  return [
    fsGroup !== ASSIGNED_ID && 'fsGroup',
    spec.volumes?.some((volume: Manifest) => !ALLOWED_VOLUMES.some(type => type in volume)) && 'volumes',
    ...['hostNetwork', 'hostPID', 'hostIPC'].filter(name => spec[name]),
    ...ofContainers,
  ].filter(Boolean)
}

/**
 * Returns the health check that GKE's Ingress makes for an endpoint group. It copies the readiness probe, and then
 * applies the BackendConfig that the Service names. Google refuses a check whose time-out exceeds its interval.
 *
 * Sources: `ApplyProbeSettingsToHC` and `UpdateFromBackendConfig` in `pkg/translator/healthchecks.go` of
 * github.com/kubernetes/ingress-gce, and the field `timeoutSec` of `HealthCheck` in the Compute Engine API.
 */
export function deriveGkeCheck(objects: Manifest[]): { readonly requestPath: string; readonly isAccepted: boolean } {
  const named = (kind: string, name: string): Manifest =>
    objects.find(one => one.kind === kind && one.metadata.name === name)
  const service = named('Service', find(objects, 'Ingress', '').spec.rules[0].http.paths[0].backend.service.name)
  const choice = service.metadata.annotations?.['cloud.google.com/backend-config']
  const probe = find(objects, 'Deployment', 'waiter-router').spec.template.spec.containers[0].readinessProbe
  const { requestPath, timeoutSec, checkIntervalSec } = {
    ...{ requestPath: probe.httpGet.path, timeoutSec: probe.timeoutSeconds, checkIntervalSec: probe.periodSeconds },
    ...(choice && named('BackendConfig', JSON.parse(choice).default).spec.healthCheck),
  }
  return { requestPath, isAccepted: timeoutSec <= checkIntervalSec }
}
