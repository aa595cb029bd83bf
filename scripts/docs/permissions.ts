/** The table of permissions, inside a page that people write. */

import { isPermitted, PERMISSIONS, type PermissionName, ROLES, type Role } from '@waiter/services'
import { withGeneratedPart } from './generated-part.ts'
import { renderTable } from './markdown-table.ts'

/** Puts today's table in the place of the one in `page`. */
export function withPermissions(page: string): string {
  return withGeneratedPart(page, 'packages/services/src/access/permissions.ts', renderPermissions())
}

function renderPermissions(): string {
  const roles = Object.keys(ROLES) as Role[]
  const names = Object.keys(PERMISSIONS) as PermissionName[]
  return renderTable(
    ['to', ...roles.map(role => ROLES[role])],
    names.map(name => [PERMISSIONS[name].to, ...roles.map(role => (isPermitted(name, role) ? 'yes' : ''))]),
  )
}
