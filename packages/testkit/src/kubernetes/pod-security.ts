import type { NewObject, ObjectStore } from './object-store.ts'
import { NAMESPACES, PODS } from './resources.ts'
import { forbidden } from './status-error.ts'

interface SecuredSpec {
  readonly securityContext?: { readonly runAsNonRoot?: boolean }
  readonly containers: readonly {
    readonly securityContext?: { readonly capabilities?: { readonly drop?: string[] } }
  }[]
}

/** Enforces the two rules by which `restricted` differs from what Waiter's pods always meet. */
export function checkPodSecurity(store: ObjectStore, namespace: string, pod: NewObject): void {
  const level = store.get(NAMESPACES, '', namespace)?.metadata.labels?.['pod-security.kubernetes.io/enforce']
  if (level !== 'restricted') return
  const { securityContext, containers } = Reflect.get(pod, 'spec') as SecuredSpec
  const violations = [
    containers.some(one => !one.securityContext?.capabilities?.drop?.includes('ALL')) && 'unrestricted capabilities',
    securityContext?.runAsNonRoot !== true && 'runAsNonRoot != true',
  ].filter(Boolean)
  if (violations.length > 0)
    throw forbidden(PODS, pod.metadata.name ?? '', `violates PodSecurity "restricted:latest": ${violations.join(', ')}`)
}
