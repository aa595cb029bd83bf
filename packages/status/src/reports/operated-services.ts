import type { ServiceId } from '@waiter/base'
import {
  type Entitlements,
  listVersions,
  mayOperate,
  mayReadVersion,
  type RolloutRecord,
  type TokenRecord,
  type VersionContext,
} from '@waiter/services'

/**
 * Lists the services that the requester may operate through a token (rule U8). A version of a former owner or of another
 * `run-as-user` is not among them, and neither is a service that headers or further tokens have changed.
 */
export function listOperatedServices(
  record: TokenRecord,
  rollout: RolloutRecord | undefined,
  context: VersionContext & { readonly requester: string; readonly entitlements: Entitlements },
): readonly ServiceId[] {
  if (!mayOperate(context.requester, record, context.entitlements)) return []
  return listVersions(record, rollout, context)
    .filter(({ record: write }) => write['run-as-user'] === record['run-as-user'])
    .filter(({ record: write }) => mayReadVersion(record, write, context))
    .flatMap(({ serviceId }) => serviceId ?? [])
}
