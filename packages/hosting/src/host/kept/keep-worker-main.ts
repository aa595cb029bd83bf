/**
 * A process that carries out the orders on its input. It becomes the service's user before it touches a file, so
 * no link that the application has planted leads to anything that the application could not reach itself.
 */
import { text } from 'node:stream/consumers'
import { dropRights, type UserIdentity } from '@waiter/drivers/process-parts'
import { carryOut, type KeepOrder } from './keep-orders.ts'

export interface KeepJob {
  readonly identity: UserIdentity | null
  readonly dataDirectory: string
  readonly orders: readonly KeepOrder[]
}

try {
  const { identity, dataDirectory, orders } = JSON.parse(await text(process.stdin)) as KeepJob
  dropRights(identity)
  process.stdout.write(JSON.stringify(orders.map(order => carryOut(dataDirectory, order))))
} catch (error) {
  const { code, message } = error as NodeJS.ErrnoException
  process.stdout.write(JSON.stringify({ code, message }))
  process.exitCode = 1
}
