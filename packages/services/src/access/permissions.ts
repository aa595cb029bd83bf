import type { PreviousToken } from '../model/token.ts'
import type { Entitlements } from './entitlements.ts'

/** The roles that a user can have for a token or a service, each with its label in the documentation. */
export const ROLES = {
  stranger: 'not logged in',
  user: 'any user',
  permitted: 'its `permitted-user`',
  editor: "the token's `editor`",
  manager: 'its owner',
  administrator: 'an administrator',
} as const
export type Role = keyof typeof ROLES

const ADMINISTRATORS: readonly Role[] = ['administrator']
const MANAGERS: readonly Role[] = ['manager', ...ADMINISTRATORS]
const EDITORS: readonly Role[] = ['editor', ...MANAGERS]
const USERS: readonly Role[] = ['user', 'permitted', ...EDITORS]

export type PermissionName =
  | 'public'
  | 'user'
  | 'use'
  | 'read-env'
  | 'change-token'
  | 'operate'
  | 'hand-over'
  | 'inspect'
  | 'control'
  | 'registry-logins'
  | 'administrator'

export interface Permission {
  /** The permitted action, as a phrase that follows "may". */
  readonly to: string
  readonly roles: readonly Role[]
}

/**
 * The permission table. Every permission check uses it, and docs/reference/permissions.md shows it. The owner of a service is the
 * user that it runs as.
 */
export const PERMISSIONS: Readonly<Record<PermissionName, Permission>> = {
  public: { to: 'read `/`, `/status`, `/ready`, `/openapi.json`, icons', roles: ['stranger', ...USERS] },
  user: { to: 'read tokens, services, `/state` and `/settings`; create tokens; run their own commands', roles: USERS },
  use: { to: 'use a service', roles: ['permitted'] },
  'read-env': { to: "read the values of a token's `env`", roles: EDITORS },
  'change-token': { to: 'change a token', roles: EDITORS },
  operate: { to: "start and restart a token's versions, and read their logs and files", roles: EDITORS },
  'hand-over': { to: 'delete a token, or change its `owner`, `editor`, `hosts` and `run-as-user`', roles: MANAGERS },
  inspect: { to: "read a service's `env`, logs, and what failed starts wrote", roles: MANAGERS },
  control: { to: 'stop, suspend and override a service, eject and stop its instances', roles: MANAGERS },
  'registry-logins': { to: "list and change a user's logins for image registries", roles: MANAGERS },
  administrator: {
    to: 'drain nodes, take and restore backups, delete tokens for good, copy them as they are',
    roles: ADMINISTRATORS,
  },
}

export function isPermitted(permission: PermissionName, role: Role): boolean {
  return PERMISSIONS[permission].roles.includes(role)
}

/** Returns a subject's role for a token or service that belongs to `owner`. */
export function roleTowards(subject: string, owner: string | undefined, entitlements: Entitlements): Role {
  if (entitlements.mayAdminister(subject)) return 'administrator'
  return owner !== undefined && entitlements.mayManageToken(subject, owner) ? 'manager' : 'user'
}

/** Returns a subject's role for a token. */
export function roleTowardsToken(
  subject: string,
  { owner, editor }: PreviousToken | { readonly owner?: string | undefined; readonly editor?: string | undefined },
  entitlements: Entitlements,
): Role {
  const role = roleTowards(subject, owner, entitlements)
  return role === 'user' && editor !== undefined && editor === entitlements.nameOf(subject) ? 'editor' : role
}

/** Returns true if a subject is the token's owner or editor, or an administrator. */
export function mayChangeToken(...input: Parameters<typeof roleTowardsToken>): boolean {
  return isPermitted('change-token', roleTowardsToken(...input))
}
