/**
 * A process that carries out the orders in its first argument. It becomes the service's user before it touches a file, so
 * no link that the application has planted leads to anything that the application could not reach itself.
 */
import type { UserIdentity } from '../../../process/accounts.ts'
import { dropRights } from '../../../process/become-user.ts'
import { carryOut, type KeepOrder } from './kept-files.ts'

export interface KeepJob {
  readonly identity: UserIdentity | null
  readonly orders: readonly KeepOrder[]
}

try {
  const { identity, orders } = JSON.parse(process.argv[2] ?? '') as KeepJob
  dropRights(identity)
  for (const order of orders) carryOut(order)
} catch (error) {
  const { code, message } = error as NodeJS.ErrnoException
  process.stdout.write(JSON.stringify({ code, message }))
  process.exitCode = 1
}
