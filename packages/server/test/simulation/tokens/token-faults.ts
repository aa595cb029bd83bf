import { CLUSTER_FAULTS, DOWN_MS_MAX, FaultInjector } from '../faults.ts'
import { OverlappingDeployments } from './overlapping-deployments.ts'
import type { TokenWorld } from './token-world.ts'

export const TOKEN_FAULT_KINDS = [
  ...CLUSTER_FAULTS,
  'host-errors',
  'host-watch',
  'instance-death',
  'instance-hang',
  'silent-host',
  'reboot',
  'deployments',
] as const
export type TokenFaultKind = (typeof TOKEN_FAULT_KINDS)[number]

/** A host stays silent for up to three times as long as the leader waits before it gives the host up. */
const SILENCE_MS_MAX = 30_000
const REBOOT_MS = 4_000

/** The faults of the scenario `tokens`. */
export class TokenFaults extends FaultInjector<TokenFaultKind> {
  readonly #world: TokenWorld
  readonly #deployments: OverlappingDeployments

  constructor(world: TokenWorld, kinds: readonly TokenFaultKind[], pauseMs: number) {
    super(world, kinds, pauseMs)
    this.#world = world
    this.#deployments = new OverlappingDeployments(world, !kinds.includes('wall-clock'))
  }

  override heal(): void {
    this.#deployments.stop()
    super.heal()
  }

  protected override inject(kind: TokenFaultKind): void {
    this.#world.note(`fault ${kind}`)
    super.inject(kind)
  }

  protected injectOwn(kind: TokenFaultKind): void {
    const world = this.#world
    const instance = world.pick([...world.instances.values()])
    switch (kind) {
      case 'host-errors':
        world.hostErrorsPerMille = 100 + world.random.below(600)
        this.later(() => {
          world.hostErrorsPerMille = 0
        }, DOWN_MS_MAX)
        return
      case 'host-watch':
        world.pick(world.machines)?.endWatches()
        return
      case 'instance-death':
        instance?.machine.fail(instance, world.happens(500) ? 'crashes' : 'leaves children')
        return
      case 'instance-hang':
        instance?.machine.fail(instance, 'hangs')
        return
      case 'silent-host':
        if (world.machines.length > 1) this.isolate(instance?.machine.name, SILENCE_MS_MAX)
        return
      case 'deployments':
        this.#deployments.start()
        return
      case 'reboot':
        this.#reboot()
    }
  }

  /** Stops all nodes and all instances, and starts the nodes again. Only the store survives. */
  #reboot(): void {
    const world = this.#world
    if (!world.controls.every(({ isAlive }) => isAlive)) return
    const routers = world.livingRouters()
    for (const router of routers) world.crashRouter(router)
    for (const control of world.controls) control.crash()
    for (const machine of world.machines) void machine.stopAll()
    world.time.after(REBOOT_MS, () => {
      for (const control of world.controls) control.start()
      for (const { nodeId } of routers) world.startRouter(nodeId)
    })
  }
}
