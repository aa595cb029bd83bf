import type { Resource } from './resources.ts'

/** The error body of the API. */
export interface Status {
  readonly kind: 'Status'
  readonly apiVersion: 'v1'
  readonly metadata: Record<string, never>
  readonly status: 'Failure'
  readonly message: string
  readonly reason?: string
  readonly details?: Readonly<Record<string, unknown>>
  readonly code: number
}

/** An error with which the API server rejects a request. `status` is the response body. */
export class StatusError extends Error {
  readonly status: Status

  constructor(code: number, reason: string | undefined, message: string, details?: Readonly<Record<string, unknown>>) {
    super(message)
    this.status = {
      kind: 'Status',
      apiVersion: 'v1',
      metadata: {},
      status: 'Failure',
      message,
      ...(reason === undefined ? {} : { reason }),
      ...(details === undefined ? {} : { details }),
      code,
    }
  }
}

export function notFound(resource: Resource, name: string): StatusError {
  return new StatusError(404, 'NotFound', `${fullName(resource)} "${name}" not found`, describe(resource, name))
}

export function alreadyExists(resource: Resource, name: string): StatusError {
  return new StatusError(
    409,
    'AlreadyExists',
    `${fullName(resource)} "${name}" already exists`,
    describe(resource, name),
  )
}

export function conflict(resource: Resource, name: string, why: string = CHANGED): StatusError {
  const message = `Operation cannot be fulfilled on ${fullName(resource)} "${name}": ${why}`
  return new StatusError(409, 'Conflict', message, describe(resource, name))
}

const CHANGED = 'the object has been modified; please apply your changes to the latest version and try again'

export function forbidden(resource: Resource, name: string, why: string): StatusError {
  const object = name === '' ? fullName(resource) : `${fullName(resource)} "${name}"`
  return new StatusError(403, 'Forbidden', `${object} is forbidden: ${why}`, describe(resource, name))
}

/** An error in one field of an object. */
export interface FieldCause {
  readonly reason: 'FieldValueInvalid' | 'FieldValueRequired' | 'FieldValueNotSupported' | 'FieldValueForbidden'
  readonly field: string
  readonly message: string
}

export function invalid(resource: Resource, name: string, causes: readonly FieldCause[]): StatusError {
  const { kind, group } = resource
  const texts = causes.map(({ field, message }) => `${field}: ${message}`)
  const what = texts.length === 1 ? texts[0] : `[${texts.join(', ')}]`
  const object = `${kind}${group === '' ? '' : `.${group}`} "${name}"`
  return new StatusError(422, 'Invalid', `${object} is invalid: ${what}`, {
    name,
    ...(group === '' ? {} : { group }),
    kind,
    causes,
  })
}

export function expired(message: string): StatusError {
  return new StatusError(410, 'Expired', message)
}

export function badRequest(message: string): StatusError {
  return new StatusError(400, 'BadRequest', message)
}

function fullName({ plural, group }: Resource): string {
  return group === '' ? plural : `${plural}.${group}`
}

function describe({ plural, group }: Resource, name: string): Readonly<Record<string, unknown>> {
  return { ...(name === '' ? {} : { name }), ...(group === '' ? {} : { group }), kind: plural }
}
