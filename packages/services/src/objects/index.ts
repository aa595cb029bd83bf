/** The decisions about tokens that Kubernetes objects manage. */
export { findShortNameHolder } from '../tokens/host-ownership.ts'
export type { NamespacesRecord } from './object-names.ts'
export {
  findOwnUid,
  OBJECT_ENTITLEMENTS,
  type ObjectPlanInput,
  type ObjectRefusal,
  planObject,
  type TokenObject,
} from './plan-object.ts'
export { OBJECT_GRANTS } from './spec-keys.ts'
