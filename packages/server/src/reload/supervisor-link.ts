import { WaiterError } from '@waiter/base'
import type { Settings } from '../config/schema.ts'
import { planNodePorts } from '../host.ts'
import type { FromLauncher, Predecessor, Started, ToLauncher } from './protocol.ts'

/** The steps of a reload in a running host. `protocol.ts` explains them. */
export interface Handover {
  readonly self: Predecessor
  suspend(): Promise<void>
  resume(): Promise<void>
  retire(onRouterEnded: (routerId: string) => void): Promise<void>
  noteRouterEnded(routerId: string): void
}

/** The launcher's end of the channel to its supervisor. */
export class SupervisorLink {
  /**
   * Returns the launcher that this one replaces, which still runs.
   *
   * @throws WaiterError WTR_RELOAD when old and new routers cannot run side by side
   */
  async prepare(settings: Settings, port: number): Promise<Predecessor | undefined> {
    const order = await receive()
    const predecessor = order.kind === 'prepare' ? order.predecessor : undefined
    const obstacle = predecessor && findObstacle(settings, port)
    if (obstacle !== undefined) throw new WaiterError(obstacle, { code: 'WTR_RELOAD' })
    return predecessor
  }

  /** Tells the supervisor that this launcher can start, and waits until the data directory is unlocked. */
  async waitForTurn(): Promise<void> {
    void send({ kind: 'done' })
    await receive()
  }

  /** Reports that startup is complete, and handles the supervisor's commands from then on. */
  serve(handover: Handover, dataDirectory: string): void {
    process.on('message', (message: ToLauncher) => {
      follow(message, handover).catch(error => this.fail((error as Error).message))
    })
    const started: Started = { dataDirectory, self: handover.self }
    void send({ kind: 'done', started })
  }

  fail(message: string): Promise<void> {
    return send({ kind: 'failed', message })
  }
}

function findObstacle(settings: Settings, port: number): string | undefined {
  if (port === 0 || settings['server-options']['ssl-port'] === 0 || settings['public-port'] === 0)
    return 'with port 0 the new routers would listen elsewhere: configure a fixed port'
  if (planNodePorts(settings).isFixed)
    return 'a host with cluster ports cannot reload: restart one host after the other (docs/operations/clusters.md)'
  return undefined
}

async function follow(message: ToLauncher, handover: Handover): Promise<void> {
  switch (message.kind) {
    case 'suspend':
    case 'resume':
      await handover[message.kind]()
      return await send({ kind: 'done' })
    case 'router-ended':
      return handover.noteRouterEnded(message.routerId)
    case 'retire':
      await handover.retire(routerId => void send({ kind: 'router-ended', routerId }))
      // Wait until all earlier messages have been sent before exiting.
      await send({ kind: 'done' })
      process.exit(0)
  }
}

function receive(): Promise<ToLauncher> {
  return new Promise(resolve => process.once('message', message => resolve(message as ToLauncher)))
}

function send(message: FromLauncher): Promise<void> {
  return new Promise(resolve => process.send?.(message, () => resolve()))
}
