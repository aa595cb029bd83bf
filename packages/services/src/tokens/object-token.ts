import type { PreviousToken, TokenError } from '../model/token.ts'
import { type JsonObject, ownValue } from '../values/json.ts'
import { describeObject, namespaceOfUser, type ObjectName, objectNameOf, objectTokenName } from './object-names.ts'
import { tokenError } from './token-name.ts'

/** Returns the object that manages a token. Returns undefined if the token is absent, deleted, or written by the API. */
export function objectOfToken(token: string, record: PreviousToken | undefined): ObjectName | undefined {
  if (record?.['kubernetes-object'] === undefined || record.deleted === true) return undefined
  return objectNameOf(token, record.owner)
}

/**
 * Refuses a change of a token that an object manages, unless it comes from that object. It also refuses an object's
 * change of any other live token.
 *
 * @param objectUid the object from which the change comes, or undefined for the API
 */
export function refuseOtherWriter(
  token: string,
  record: PreviousToken | undefined,
  objectUid?: string,
  change: 'edit' | 'delete' = 'edit',
): TokenError | undefined {
  if (record === undefined || record.deleted === true || record['kubernetes-object'] === objectUid) return undefined
  const object = objectOfToken(token, record)
  if (object === undefined) return tokenError(409, `The token ${token} exists, and no object manages it.`, { token })
  return tokenError(409, referToObject(object, change), { token, object: `${object.namespace}/${object.name}` })
}

/** Tells a user who wants to edit or delete the token of an object how to do that with `kubectl`. */
export function referToObject(object: ObjectName, change: 'edit' | 'delete'): string {
  const token = objectTokenName(object)
  const refusal =
    `The token ${token} is managed by the ${describeObject(object)}. ${change === 'edit' ? 'Change' : 'Delete'} ` +
    `that object instead: kubectl -n ${object.namespace} ${change} waitertoken ${object.name}`
  return change === 'edit'
    ? refusal
    : `${refusal}\nIf the object is gone, an administrator can run: waiter delete --orphan ${token}`
}

/** Refuses an API write that names the user of a namespace, even if an administrator sends it. */
export function refuseNamespaceUser(token: string, edited: JsonObject): TokenError | undefined {
  const key = ['owner', 'run-as-user'].find(name => namespaceOfUser(ownValue(edited, name)) !== undefined)
  if (key === undefined) return undefined
  const object = objectNameOf(token, String(ownValue(edited, key)))
  const writer = object === undefined ? 'an object in that namespace' : `the ${describeObject(object)}`
  return tokenError(403, `${key} cannot be ${ownValue(edited, key)}. Only ${writer} can write such a token.`, { token })
}
