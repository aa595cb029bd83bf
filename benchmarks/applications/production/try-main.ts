/** One try of one application, in namespaces of its own. It reads an `Order`, and prints its findings as lines of JSON. */
import { once } from 'node:events'
import { networkInterfaces } from 'node:os'
import { createInterface } from 'node:readline'
import { setUpNetwork } from './network.ts'
import { Owner } from './owner.ts'
import type { Order } from './run-entries.ts'
import { API_HOST, hostOf, Server } from './server.ts'
import { Stages } from './stages.ts'

if (process.pid !== 1 || Object.keys(networkInterfaces()).length > 0)
  throw new Error('This program needs new namespaces. Start it with `npm run bench -- applications --production`.')

// When this process exits, the kernel kills all others of its namespace. So none outlives the benchmark.
const input = createInterface(process.stdin).on('close', () => process.exit(1))
const order: Order = JSON.parse((await once(input, 'line'))[0])
const { entry, directory } = order

await setUpNetwork(directory, order.registries, [API_HOST, hostOf(entry.name)])
const server = new Server(directory, order.program)
const owner = new Owner(entry, server, order.folder, await server.install())
await server.boot()
const { problems } = await new Stages(entry, owner, seen => {
  console.error(`== ${seen.stage}, after ${Math.round(process.uptime())} s`)
  console.log(JSON.stringify(seen))
}).run(order)
if (problems.length > 0) await owner.investigate()
process.stdout.write('', () => process.exit(0))
