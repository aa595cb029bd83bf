import { isJsonObject } from '../../values/json.ts'
import { ENTRIES_MAX, listed } from '../checks/map-checks.ts'
import { type GrantKind, granted, type Inspection, listOf, type Shape, text } from './shapes.ts'

const TEMPLATE = 'pod-template.'
const HOW_TO_ALLOW = 'to scheduler-config.kubernetes.extra-pod-fields.'
const DEPTH_MAX = 12
/** A field's path without list indexes. The last step may be the name of a resource, such as `amd.com/gpu`. */
const FIELD = /^spec(\.[A-Za-z][\w/-]{0,62}){1,12}$/

/**
 * The fields that no administrator can open, because Waiter sets them itself or takes them from a parameter. The
 * container fields among them are allowed for sidecars anyway, or conflict with Waiter's security context.
 */
const OWN_FIELDS: readonly RegExp[] = [
  /^spec\.(serviceAccount|serviceAccountName|automountServiceAccountToken|nodeSelector|tolerations)$/,
  /^spec\.(restartPolicy|terminationGracePeriodSeconds|activeDeadlineSeconds|enableServiceLinks|ephemeralContainers)$/,
  /^spec\.containers\.(image|ports|restartPolicy|restartPolicyRules|(readiness|liveness|startup)Probe)$/,
  /^spec\.containers\.(terminationMessagePolicy|resources\.(requests|limits)\.(cpu|memory))$/,
  /\.resources\.(requests|limits)\.nvidia\.com\/gpu$/,
  /\.securityContext\.(privileged|allowPrivilegeEscalation|runAsNonRoot|seccompProfile(\..*)?)$/,
]

/** The keys by which Kubernetes' volumes and other fields name an object, either directly or in a map with `name`. */
const REFERENCES: readonly (readonly [key: RegExp, kind: GrantKind])[] = [
  [/secret(Name|Ref|KeyRef)?$/i, 'secrets'],
  [/configMap(Name|Ref|KeyRef)?$/i, 'config-maps'],
  [/^(claimName|dataSource|dataSourceRef)$/, 'volume-claims'],
]

/** Returns the reason why `extra-pod-fields` may not list a field, or undefined if it may. */
export function findExtraFieldProblem(field: string): string | undefined {
  if (!FIELD.test(field)) return 'a path below spec without indexes, such as spec.volumes.nfs'
  return OWN_FIELDS.some(own => own.test(field)) ? `not ${field}, which Waiter sets itself` : undefined
}

/**
 * Checks a field that Waiter does not allow by itself.
 *
 * @param allowed the fields that an administrator has opened. A client cannot know them, and passes `any`.
 */
export function inspectExtraField(
  { value, path, refusal }: { readonly value: unknown; readonly path: string; readonly refusal: string },
  allowed: readonly string[] | 'any',
  found: Inspection,
): void {
  const field = path.startsWith(TEMPLATE) ? path.slice(TEMPLATE.length).replace(/\[\d+\](?=\.)/g, '') : ''
  if (findExtraFieldProblem(field) !== undefined) found.problems.push(refusal)
  else if (allowed !== 'any' && !allowed.includes(field))
    found.problems.push(`${refusal} If Kubernetes has this field, an administrator can add ${field} ${HOW_TO_ALLOW}`)
  else unknownField(field.slice(field.lastIndexOf('.') + 1), 0)(value, path, found)
}

/** Accepts any JSON of limited size, and records the grants for the objects that it names. Kubernetes checks the rest. */
function unknownField(key: string, depth: number): Shape {
  return (value, path, found) => {
    const kind = REFERENCES.find(([pattern]) => pattern.test(key))?.[1]
    if (depth > DEPTH_MAX) found.problems.push(`${path} is nested too deeply.`)
    else if (Array.isArray(value)) listOf(unknownField(key, depth + 1))(value, path, found)
    else if (isJsonObject(value)) inspectMap(value, { kind, path, depth }, found)
    else if (kind !== undefined) granted(kind)(value, path, found)
    else if (typeof value !== 'boolean' && !Number.isFinite(value)) text(value, path, found)
  }
}

function inspectMap(
  map: Readonly<Record<string, unknown>>,
  { kind, path, depth }: { readonly kind: GrantKind | undefined; readonly path: string; readonly depth: number },
  found: Inspection,
): void {
  if (Object.keys(map).length > ENTRIES_MAX) {
    found.problems.push(`${path} must have at most ${ENTRIES_MAX} entries.`)
    return
  }
  for (const [name, value] of Object.entries(map)) {
    const inner = `${path}.${listed([name])}`
    // A grant holds in one namespace, so a reference must not leave it.
    if (kind !== undefined && name === 'namespace') found.problems.push(`${inner} is not allowed.`)
    else if (kind !== undefined && name === 'name') granted(kind)(value, inner, found)
    else unknownField(name, depth + 1)(value, inner, found)
  }
}
