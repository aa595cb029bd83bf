// `npm run cluster`; README.md describes it.
import { once } from 'node:events'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { buildBaseImage, buildWaiterImage } from './images/waiter-image.ts'
import { parseStack } from './layout.ts'
import { enterCluster, startCluster, stopCluster } from './namespaces/cluster-process.ts'
import { findObstacle } from './requirements.ts'

const USAGE =
  'Usage: start [--stack ipv4|ipv6|dual] | enter [COMMAND...] | image | refresh | base | stop. CLUSTER=NAME chooses one of several.'

const name = process.env['CLUSTER'] ?? 'dev'
const [action, ...args] = process.argv.slice(2)
try {
  if (!/^[\w-]+$/.test(name)) throw new Error(USAGE)
  if (action === 'start') await start()
  else if (action === 'enter') await enter(args.length > 0 ? args : ['bash'])
  else if (action === 'image' || action === 'refresh') await pushWaiter(action)
  else if (action === 'base') console.log(await buildBaseImage())
  else if (action === 'stop') stopCluster(name)
  else throw new Error(USAGE)
} catch (error) {
  console.error((error as Error).message)
  process.exitCode = 1
}

async function start(): Promise<void> {
  const { stack } = parseArgs({ args, options: { stack: { type: 'string', default: 'ipv4' } } }).values
  const obstacle = findObstacle()
  if (obstacle !== undefined) throw new Error(`The cluster cannot start: ${obstacle}.`)
  await using cluster = await startCluster(name, parseStack(stack))
  console.log('The cluster is ready. Use `npm run cluster -- enter` in another terminal. Ctrl-C ends it.')
  await cluster.ended
}

async function pushWaiter(how: 'image' | 'refresh'): Promise<void> {
  if (how === 'image') await buildWaiterImage()
  await enter([process.execPath, join(import.meta.dirname, 'images/push-main.ts'), how])
}

async function enter(command: readonly string[]): Promise<void> {
  const [code] = await once(enterCluster(name, command), 'exit')
  process.exitCode = code ?? 1
}
