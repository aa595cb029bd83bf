import { randomBytes } from 'node:crypto'
import { StatusError } from '../status-error.ts'
import type { Target } from './parse-path.ts'

export type Verb = 'get' | 'list' | 'watch' | 'create' | 'update' | 'patch' | 'delete'

/** Decides whether a user may perform a request. */
export type Right = (request: { readonly verb: Verb } & Target) => boolean

interface User {
  readonly name: string
  readonly may: Right
}

/** Maps bearer tokens to users and their permissions. */
export class Users {
  readonly #byToken = new Map<string, User>()

  /** @returns the user's token */
  add(name: string, may: Right): string {
    const token = randomBytes(24).toString('base64url')
    this.#byToken.set(token, { name, may })
    return token
  }

  /** Returns undefined if the request identifies no user. */
  identify(authorization: string | undefined): User | undefined {
    if (authorization === undefined) return undefined
    const user = this.#byToken.get(/^bearer (.*)$/i.exec(authorization)?.[1] ?? '')
    if (user === undefined) throw new StatusError(401, 'Unauthorized', 'Unauthorized')
    return user
  }
}

export function checkRight(user: User | undefined, verb: Verb, target: Target): void {
  if (user?.may({ verb, ...target })) return
  const { resource, namespace, name, subresource } = target
  const { plural, group } = resource
  const full = group === '' ? plural : `${plural}.${group}`
  const what = subresource === '' ? plural : `${plural}/${subresource}`
  const where = namespace === '' ? 'at the cluster scope' : `in the namespace "${namespace}"`
  const who = user?.name ?? 'system:anonymous'
  const message = `${full}${name === '' ? '' : ` "${name}"`} is forbidden: User "${who}" cannot ${verb} resource "${what}" in API group "${group}" ${where}`
  const details = { ...(name === '' ? {} : { name }), ...(group === '' ? {} : { group }), kind: plural }
  throw new StatusError(403, 'Forbidden', message, details)
}
