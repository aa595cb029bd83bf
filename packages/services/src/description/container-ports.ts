import { PORT_MAX } from '@waiter/base'
import type { ServiceDefinition } from '../model/description.ts'

/** Each container has its own address, so all instances can use the same `$PORT0`. */
const DEFAULT_PORT = 8080

/** Returns the ports inside a container, starting with `$PORT0`. The variable `PORT` of a service sets the first one. */
export function containerPortsOf({ effective }: ServiceDefinition): readonly number[] {
  const chosen = Number(effective.env.PORT)
  const first =
    Number.isInteger(chosen) && chosen > 0 && chosen + effective.ports - 1 <= PORT_MAX ? chosen : DEFAULT_PORT
  return Array.from({ length: effective.ports }, (_, index) => first + index)
}
