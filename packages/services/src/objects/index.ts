/** The decisions about tokens that Kubernetes objects manage. */
export type { NamespacesRecord } from '../tokens/object-names.ts'
export { findShortNameHolder } from '../writes/host-ownership.ts'
export { type DeclaredTag, endUndeclared, planTags, type TagProblems } from './declared-tags.ts'
export {
  findOwnUid,
  OBJECT_ENTITLEMENTS,
  type ObjectPlanInput,
  type ObjectRefusal,
  planObject,
  type TokenObject,
} from './plan-object.ts'
export { OBJECT_GRANTS } from './spec-keys.ts'
