import type { PreviousToken, TokenError } from '../tokens/token.ts'
import { tokenError } from '../tokens/token-name.ts'
import { type JsonObject, ownValue } from '../values/json.ts'
import { describeObject, namespaceOfUser, type ObjectName, objectNameOf } from './object-names.ts'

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
): TokenError | undefined {
  if (record === undefined || record.deleted === true || record['kubernetes-object'] === objectUid) return undefined
  const object = objectOfToken(token, record)
  if (object === undefined) return tokenError(409, `The token ${token} exists, and no object manages it.`, { token })
  const { namespace, name } = object
  return tokenError(
    409,
    `The token ${token} is managed by the ${describeObject(object)}. Change or delete that object instead: ` +
      `kubectl -n ${namespace} edit waitertoken ${name}`,
    { token, object: `${namespace}/${name}` },
  )
}

/** Refuses an API write that names the user of a namespace, even if an administrator sends it. */
export function refuseNamespaceUser(token: string, edited: JsonObject): TokenError | undefined {
  const key = ['owner', 'run-as-user'].find(name => namespaceOfUser(ownValue(edited, name)) !== undefined)
  if (key === undefined) return undefined
  const object = objectNameOf(token, String(ownValue(edited, key)))
  const writer = object === undefined ? 'an object in that namespace' : `the ${describeObject(object)}`
  return tokenError(403, `${key} cannot be ${ownValue(edited, key)}. Only ${writer} can write such a token.`, { token })
}
