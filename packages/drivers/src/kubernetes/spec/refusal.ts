import type { EffectiveDescription, PodFieldsConfig } from '@waiter/services'
import { type AccessPolicy, findDenial } from './access.ts'

export const NEEDS_IMAGE =
  'Services run in containers here: name a container image in `image`. An administrator can set one for all with scheduler-config.kubernetes.default-image.'

export interface WriteSettings extends Omit<AccessPolicy, 'namespace'>, PodFieldsConfig {
  /** Undefined if the default namespace comes from the kubeconfig, which routers do not have. */
  readonly namespace: string | undefined
  readonly defaultImage: string | undefined
}

/** Returns the reason why the driver is certain to refuse a service. Routers ask when a token is written. */
export function predictRefusal(effective: EffectiveDescription, settings: WriteSettings): string | undefined {
  const { image, release, cmd } = effective
  if (cmd !== '' && (image ?? release ?? settings.defaultImage) === undefined) return NEEDS_IMAGE
  const { namespace } = settings
  if (namespace !== undefined) return findDenial(effective, { ...settings, namespace })
  // Any namespace may be the default one, so only a grant that no rule has is certain to be missing.
  const { namespace: _, ...anywhere } = effective
  const access = settings.access.map(rule => ({ ...rule, namespaces: undefined }))
  return findDenial(anywhere, { ...settings, access, namespace: 'default' })?.replace(' in namespace default', '')
}
