import { err, md5, ok, type Result } from '@waiter/base'
import type { Entitlements } from '../access/entitlements.ts'
import type { ServicesConfig } from '../config.ts'
import { mergeDefaults } from '../description/effective-description.ts'
import { hostEntriesOf, isWildcard } from '../keys/checks/host-entry.ts'
import { listed } from '../keys/checks/map-checks.ts'
import type { EffectiveDescription, ServiceDescription } from '../model/description.ts'
import type { PreviousToken, TokenRecord } from '../model/token.ts'
import { pickParameters } from '../request/discover-service.ts'
import { namespaceUser, OBJECT_NAME, type ObjectName, objectTokenName } from '../tokens/object-names.ts'
import { objectOfToken } from '../tokens/object-token.ts'
import { checkTokenName } from '../tokens/token-name.ts'
import { canonicalJson, isJsonObject, type JsonObject } from '../values/json.ts'
import { refuseMigration } from '../versions/migration-under-tags.ts'
import type { PresentToken } from '../versions/refuse-version.ts'
import { editableOf, resolveVersion } from '../versions/token-versions.ts'
import { parseTokenBody } from '../writes/token-body.ts'
import { validateTokenBody } from '../writes/validate-token-body.ts'
import { explainUnknown, findUnknown, listNovelties } from '../writes/version-gate.ts'
import { type DeclaredTag, planTags, readDeclaredTags } from './declared-tags.ts'
import { chooseObjectDefaults, type DefaultsContext } from './object-defaults.ts'
import { OBJECT_SIZE_DEFAULTS, OBJECT_SPEC_KEYS } from './spec-keys.ts'

const VERSION_HASH_CHARS = 8

/** The rights with which objects write tokens: each namespace acts for itself, and none is an administrator. */
export const OBJECT_ENTITLEMENTS: Entitlements = {
  nameOf: subject => subject,
  mayRunAs: (subject, user) => subject === user,
  mayChooseUser: (subject, user) => subject === user,
  mayManageToken: (subject, owner) => subject === owner,
  mayAdminister: () => false,
}

export interface TokenObject extends ObjectName {
  readonly uid: string
  /** The spec as JSON. It has not been validated. */
  readonly specJson: string
}

export interface ObjectContext {
  /** The name of the platform from which the object was read. */
  readonly platform: string
  readonly config: ServicesConfig
}

export interface ObjectPlanInput extends ObjectContext, DefaultsContext {
  readonly token: string
  /** Undefined if a successful list of the namespace did not have the object. */
  readonly object: TokenObject | undefined
  /** The stored token, even if it is marked as deleted. */
  readonly stored: TokenRecord | undefined
  /** Returns the reason why the platform would not run the service. */
  readonly findDenial: (effective: EffectiveDescription) => string | undefined
}

/** The reason why the token does not have the content of the spec. */
export interface ObjectRefusal {
  readonly reason: 'InvalidSpec' | 'NameTaken' | 'NotAllowed' | 'WaitingForUpgrade' | 'WriteFailed'
  readonly message: string
}

export type ObjectPlan =
  /** The token matches the object, or neither of them concerns this platform. */
  | { readonly kind: 'keep'; readonly tags: readonly DeclaredTag[] }
  | { readonly kind: 'write'; readonly body: JsonObject; readonly tags: readonly DeclaredTag[] }
  /** `uid` is the object from which the token was written. */
  | { readonly kind: 'delete'; readonly uid: string }
  | ({ readonly kind: 'refuse' } & ObjectRefusal)

/**
 * Decides the next step that brings a token in line with its object. An object with a new uid starts afresh: the token
 * of its predecessor is deleted first, whether or not a leader saw that one go.
 */
export function planObject(input: ObjectPlanInput): ObjectPlan {
  const { token, object, stored } = input
  const live = stored?.deleted === true ? undefined : stored
  const ownUid = findOwnUid(token, live, input)
  if (ownUid !== undefined && ownUid !== object?.uid) return { kind: 'delete', uid: ownUid }
  if (object === undefined) return { kind: 'keep', tags: [] }
  if (live !== undefined && ownUid === undefined) return refuse('NameTaken', describeHolder(token, live))
  const spec = readSpec(object, live, input)
  if (!spec.ok) return refuse('InvalidSpec', spec.error)
  const { body, tags } = spec.value
  const record = { ...body, 'kubernetes-object': object.uid } as PreviousToken
  const resolved = resolveVersion(record, { token, config: input.config, requester: undefined })
  if (!resolved.ok) return refuse('InvalidSpec', resolved.error.message)
  const denial = input.findDenial(resolved.value.effective)
  if (denial !== undefined) return refuse('NotAllowed', denial)
  if (hasBody(live, body)) return { kind: 'keep', tags }
  const migration = live && refuseMigration(record, withPinnedTags(record, live, tags, input), live)
  if (migration !== undefined) return refuse('InvalidSpec', migration)
  const [unknown] = findUnknown(listNovelties(body, live && editableOf(live)), input.members)
  return unknown === undefined ? { kind: 'write', body, tags } : refuse('WaitingForUpgrade', explainUnknown(unknown))
}

/** Returns the token after a write, with those of its declared tags that do not follow the spec. */
function withPinnedTags(
  next: PreviousToken,
  live: TokenRecord,
  tags: readonly DeclaredTag[],
  { token, config }: ObjectPlanInput,
): PresentToken {
  const record = { ...next, previous: live, 'version-tags': live['version-tags'] } as TokenRecord
  const present = { token, record, rollout: undefined, config }
  const pinned = tags.filter(({ version }) => version !== undefined)
  const input = { ...present, user: live.owner, nowMs: 0, findHostHolder: () => undefined }
  return { ...present, record: planTags(pinned, input).record }
}

function hasBody(live: TokenRecord | undefined, body: JsonObject): boolean {
  return live !== undefined && canonicalJson(editableOf(live)) === canonicalJson(body)
}

/**
 * Returns the uid of the object from which this cluster and platform have written a live token. Clusters that share a
 * Redis see each other's tokens, but not each other's objects.
 */
export function findOwnUid(
  token: string,
  record: TokenRecord | undefined,
  { platform, config }: ObjectContext,
): string | undefined {
  const isOwn = record?.cluster === config.clusterName && record.scheduler === platform
  return isOwn && objectOfToken(token, record) !== undefined ? record['kubernetes-object'] : undefined
}

function refuse(reason: ObjectRefusal['reason'], message: string): ObjectPlan {
  return { kind: 'refuse', reason, message }
}

function describeHolder(token: string, live: TokenRecord): string {
  const holder =
    objectOfToken(token, live) === undefined
      ? `belongs to ${live.owner}`
      : `is managed by an object on the platform ${live.scheduler} of the cluster ${live.cluster}`
  return `The token ${token} ${holder}, and an object never adopts a token. Delete that token, or rename the object.`
}

/** Returns the validated body and the tags of the object's token, or a message for the user. */
function readSpec(
  object: TokenObject,
  live: TokenRecord | undefined,
  context: ObjectPlanInput,
): Result<{ readonly body: JsonObject; readonly tags: readonly DeclaredTag[] }, string> {
  if (!OBJECT_NAME.test(object.name))
    return err('The name must begin with a letter, and have at most 63 lower-case letters, digits and dashes.')
  const name = checkTokenName(objectTokenName(object), context.config)
  if (!name.ok) return err(name.error.message)
  const parsed = parseTokenBody(object.specJson)
  if (!parsed.ok) return err(`The spec cannot be used. ${parsed.error.details.reason}`)
  const { tags: field, ...spec } = parsed.value
  const tags = readDeclaredTags(field)
  if (!tags.ok) return tags
  const unknown = Object.keys(spec).filter(key => !OBJECT_SPEC_KEYS.includes(key))
  if (unknown.length > 0) return err(`The spec cannot have ${listed(unknown)}. See: kubectl explain waitertoken.spec`)
  if (spec.image === undefined) return err('The spec needs an image.')
  if (hostEntriesOf(spec).some(entry => isWildcard(entry.name)))
    return err('hosts cannot have a wildcard, because only an administrator may write one.')
  const completed = completeSpec(spec, object, context)
  const validate = (defaults: JsonObject) => validateTokenBody({ ...defaults, ...completed }, context.config)
  const { next, possible } = chooseObjectDefaults(spec, context)
  const validated = possible.map(validate).find(one => one.ok && hasBody(live, one.value)) ?? validate(next)
  if (!validated.ok) return err(String(validated.error.details['friendly-error-message']))
  return ok({ body: validated.value, tags: tags.value })
}

/** Adds the defaults, and the keys that bind the token to its namespace. */
function completeSpec(spec: JsonObject, object: ObjectName, { platform, config }: ObjectContext): JsonObject {
  const user = namespaceUser(object.namespace)
  const defaults = mergeDefaults({}, config)
  const toToken = (name: unknown): unknown => (typeof name === 'string' ? objectTokenName({ ...object, name }) : name)
  return {
    name: object.name,
    version: deriveVersion(spec),
    cpus: defaults.cpus ?? OBJECT_SIZE_DEFAULTS.cpus,
    mem: defaults.mem ?? OBJECT_SIZE_DEFAULTS.mem,
    // A token without this key serves only its own user, as whom nobody can log in.
    'permitted-user': config.defaults['permitted-user'],
    // A declared minimum must hold without a first request.
    ...(Number(spec['min-instances']) >= 1 && { 'always-on': true }),
    ...spec,
    ...(Array.isArray(spec.wakes) && { wakes: spec.wakes.map(toToken) }),
    ...(isJsonObject(spec.links) && {
      links: Object.fromEntries(Object.entries(spec.links).map(([variable, name]) => [variable, toToken(name)])),
    }),
    owner: user,
    'run-as-user': user,
    namespace: object.namespace,
    scheduler: platform,
  }
}

/** Hashes only the parameters, so that a change of `hosts` or `traffic-split` starts no new version. */
function deriveVersion(spec: JsonObject): string {
  const hash = md5(canonicalJson(pickParameters(spec as ServiceDescription))).slice(0, VERSION_HASH_CHARS)
  const tag = /^[^@]*:(\w[\w.-]{0,127})(?:@|$)/.exec(String(spec.image))?.[1]
  return tag === undefined ? hash : `${tag}-${hash}`
}
