import {
  createServicesConfig,
  type Descriptor,
  type PreviousToken,
  resolveDescriptor,
  type TokenRecord,
} from '@waiter/services'
import type { Test } from 'tap'
import type { LeaderSettings } from '../../src/state/leader-settings.ts'
import { World } from './scaling-world.ts'

const BASE = { cmd: 'serve', cpus: 0.1, mem: 64, 'run-as-user': 'alice', 'permitted-user': '*' }
const SYSTEM = { cluster: 'waiter', root: 'waiter', owner: 'alice', 'last-update-user': 'alice', deleted: false }

/** A leader and one router, whose requests resolve the stored token `shop` as real routers do. */
export class TokenWorld extends World {
  #record: TokenRecord | undefined

  /** Writes a version of the token. A key whose value is undefined is left out. */
  async write(version: string, changes: object = {}): Promise<void> {
    const time = { 'last-update-time': this.clock.wallMs() }
    const text = JSON.stringify({
      ...BASE,
      ...SYSTEM,
      ...time,
      version,
      ...changes,
      previous: truncate(this.#record, 5),
    })
    this.#record = JSON.parse(text)
    await this.store.compareAndSet('tokens/shop', (await this.store.get('tokens/shop'))?.version ?? 0, text)
    await this.quiesce()
  }

  /** Resolves the token's latest version. */
  resolve(requester = 'alice', headers: Readonly<Record<string, string>> = {}): Descriptor {
    const resolved = resolveDescriptor({
      headers: new Map([['token', 'shop'], ...Object.entries(headers)]),
      host: undefined,
      findToken: () => this.#record,
      requester,
      isOneUser: false,
      config: createServicesConfig(),
    })
    if (!resolved.ok) throw new Error(resolved.error.message)
    return resolved.value
  }

  /** Sends one request and ends it. */
  async visit({ definition, reference }: Descriptor = this.resolve()): Promise<void> {
    this.front.sourceTokens = [...reference]
    await this.serve(definition)
  }

  /** Ends the leader, the router and every instance, and starts Waiter again on the same store. */
  async reboot(meanwhile?: () => Promise<void>): Promise<void> {
    this.front.crash()
    await this.stop()
    for (const id of [...this.scheduler.services.keys()]) this.scheduler.machine.delete(id)
    await meanwhile?.()
    await this.start()
    this.front = this.router(`r${this.routers.length}`)
    await this.pass(12_000, 4_000)
  }

  /** Lists the version of every running instance. */
  versions(): readonly string[] {
    const services = [...this.scheduler.services.values()]
    return services
      .flatMap(({ definition }) => this.scheduler.running(definition.id).map(() => definition.effective.version))
      .sort()
  }
}

function truncate(record: PreviousToken | undefined, length: number): object | undefined {
  return record === undefined || length === 0
    ? undefined
    : { ...record, previous: truncate(record.previous, length - 1) }
}

export async function beginWithToken(t: Test, settings: Partial<LeaderSettings> = {}): Promise<TokenWorld> {
  const w = new TokenWorld()
  await w.start(settings)
  t.teardown(() => w.stop())
  w.front = w.router('r')
  await w.pass(5_000, 5_000)
  return w
}
