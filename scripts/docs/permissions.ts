/** The table of permissions, inside a page that people write. */
import { isPermitted, PERMISSIONS, type PermissionName, ROLES, type Role } from '@waiter/services'
import { renderTable } from './markdown-table.ts'

const BEGIN = '<!-- Generated from packages/services/src/access/permissions.ts by npm run gen:docs -->'
const END = '<!-- End of what is generated -->'

/** Puts today's table in the place of the one in `page`. */
export function withPermissions(page: string): string {
  const from = page.indexOf(BEGIN)
  const to = page.indexOf(END)
  if (from < 0 || to < from) throw new Error('the page has no place for the table of permissions')
  return `${page.slice(0, from)}${BEGIN}\n\n${renderPermissions()}\n${page.slice(to)}`
}

function renderPermissions(): string {
  const roles = Object.keys(ROLES) as Role[]
  const names = Object.keys(PERMISSIONS) as PermissionName[]
  return renderTable(
    ['to', ...roles.map(role => ROLES[role])],
    names.map(name => [PERMISSIONS[name].to, ...roles.map(role => (isPermitted(name, role) ? 'yes' : ''))]),
  )
}
