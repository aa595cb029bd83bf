import { fileURLToPath } from 'node:url'
import {
  type ContainerRelayPlan,
  createTaskSpec,
  type EngineFacts,
  findDirectories,
  type HostEngine,
  planContainerRelay,
  readEngineFacts,
  removeContainer,
  unlessGone,
} from '@waiter/drivers/container-parts'
import type { TerminalSize } from '@waiter/services'
import type { TaskDriver, TaskStart } from '../../host/tasks/task-driver.ts'

const CALL_MS_MAX = 5_000

/** A keeper starts a task's container with these settings. */
export interface ContainerLaunch {
  readonly socket: string
  readonly isPodman: boolean
  readonly name: string
  /** The body of `POST /containers/create`. */
  readonly spec: object
  readonly relay: ContainerRelayPlan | undefined
  readonly memMb: number
  readonly terminal: TerminalSize | undefined
}

/** Runs tasks as containers. They publish no port. */
export class ContainerTasks implements TaskDriver {
  readonly program: string = fileURLToPath(new URL('container-task-main.ts', import.meta.url))
  readonly #engine: HostEngine
  readonly #pidsMax: number

  constructor(engine: HostEngine, pidsMax: number) {
    this.#engine = engine
    this.#pidsMax = pidsMax
  }

  /** A ping stays quick on a busy host, whereas Podman runs several programs to answer `/info`. */
  async check(): Promise<void> {
    await this.#engine.client.json({ method: 'GET', path: '/_ping', timeoutMs: CALL_MS_MAX })
  }

  async prepare(start: TaskStart): Promise<() => Promise<ContainerLaunch>> {
    const facts = await readEngineFacts(this.#engine.client)
    return () => this.#describe(start, facts)
  }

  async #describe({ id, order, environment, additions }: TaskStart, facts: EngineFacts): Promise<ContainerLaunch> {
    const { client, ownerId, separateNetworks } = this.#engine
    const { definition, client: user } = order
    const { image } = additions
    if (image === undefined) throw new Error(`This host has no image for ${definition.id}.`)
    const directories = findDirectories({ definition, additions })
    const input = { definition, ownerId, image, environment, directories, facts, pidsMax: this.#pidsMax }
    const network = await separateNetworks?.provideAutomatic(definition.effective['run-as-user'])
    const spec = createTaskSpec(input, id, order, network)
    return {
      socket: client.socket,
      isPodman: (await client.version()).kind === 'podman',
      name: this.#nameOf(id),
      spec,
      relay: additions.relay && (await planContainerRelay(additions.relay, client, facts, network)),
      memMb: definition.effective.mem,
      terminal: user?.terminal,
    }
  }

  async clear(id: string): Promise<void> {
    await unlessGone(removeContainer(this.#engine.client, this.#nameOf(id), AbortSignal.timeout(CALL_MS_MAX)))
  }

  /** The scheduler removes unknown containers whose names begin like those of instances, so this one does not. */
  #nameOf(id: string): string {
    return `waiter-task-${this.#engine.ownerId}-${id}`
  }
}
