import assert from 'node:assert/strict'
import { type Description, describeService, postToken } from '../support/services.ts'
import { backendCommand } from './backend.ts'
import type { Platform } from './platform.ts'
import { type HeldRequest, type ScenarioClient, TOKEN } from './scenario-client.ts'

export const STEP_NAMES = ['start', 'scale-up', 'kill', 'scale-down', 'bad-version', 'switch', 'stop'] as const
export type StepName = (typeof STEP_NAMES)[number]

export interface StepOptions {
  /** How far the service scales up. Default: 20. */
  readonly instances?: number
  /** How many chosen instances are killed, one after the other. Default: 1. */
  readonly kills?: number
  /** Return to zero by the idle timeout, which takes a minute. By default the token is deleted. */
  readonly waitsForIdleTimeout?: boolean
}

/** Instances that stay busy while the service scales down. */
const BUSY_INSTANCES = 2
const REASON_FIELDS = ['deployment-error-message', 'deployment-error-details', 'start-trouble']

/** The steps of the scenario. A step that a crash of Waiter interrupts is run again, so each is repeatable. */
export class Steps implements Record<StepName, (client: ScenarioClient) => Promise<void>> {
  readonly #platform: Platform
  readonly #options: Required<StepOptions>
  #serviceId = ''
  /** Instances that have answered and were not chosen to stop. Exactly these must exist. */
  readonly #expected = new Set<string>()
  /** The instance that is being killed. */
  #victim: string | undefined
  #killed = 0

  constructor(platform: Platform, { instances = 20, kills = 1, waitsForIdleTimeout = false }: StepOptions) {
    this.#platform = platform
    this.#options = { instances, kills, waitsForIdleTimeout }
  }

  /** The first request starts exactly one instance. */
  async start(client: ScenarioClient): Promise<void> {
    this.#serviceId = await this.#deploy(client, '1')
    await finish(await this.#occupy(client, 1))
  }

  /** Each of many concurrent requests gets an instance of its own. */
  async 'scale-up'(client: ScenarioClient): Promise<void> {
    await finish(await this.#occupy(client, this.#options.instances))
  }

  /** A chosen instance is replaced, while all others serve a request. */
  async kill(client: ScenarioClient): Promise<void> {
    const { instances, kills } = this.#options
    await this.#killVictim(client)
    while (this.#killed < kills) {
      const held = await this.#occupy(client, instances)
      // The oldest one: a platform that ignores the choice usually removes the youngest.
      const [victim] = this.#expected
      this.#victim = victim
      await finish(held.filter(({ instanceId }) => instanceId === victim))
      await this.#killVictim(client)
      await finish(held.filter(({ instanceId }) => instanceId !== victim))
    }
    await finish(await this.#occupy(client, instances))
  }

  /** When the load falls, idle instances stop and busy ones stay. */
  async 'scale-down'(client: ScenarioClient): Promise<void> {
    const held = await client.hold(this.#options.instances)
    const busy = held.splice(-BUSY_INSTANCES)
    await override(client, this.#serviceId, { 'scale-down-factor': 0.99 })
    await finish(held)
    await this.#untilExactly(client, idsOf(busy))
    await finish(busy)
  }

  /** A version that cannot start says why, and the previous version goes on answering. */
  async 'bad-version'(client: ScenarioClient): Promise<void> {
    const { parameters, reason } = this.#platform.broken
    await client.underTraffic(async versions => {
      const serviceId = await this.#deploy(client, '2', parameters)
      await client.until(async () => {
        const app = JSON.parse((await client.call('GET', `/apps/${serviceId}`)).text)
        assert.match(JSON.stringify(REASON_FIELDS.map(field => app[field])), reason)
      })
      assert.deepEqual([...versions], ['1'])
    })
  }

  /** A good version takes over, and no request fails. */
  async switch(client: ScenarioClient): Promise<void> {
    await client.underTraffic(async versions => {
      this.#serviceId = await this.#deploy(client, '3', this.#platform.successor)
      await client.until(() => assert.ok(versions.has('3'), 'the new version does not answer'))
    })
    const { services } = await this.#platform.inventory()
    assert.deepEqual(services, [...new Set(services)], 'a service exists twice')
  }

  /** Nothing is left, on the platform or in Waiter. */
  async stop(client: ScenarioClient): Promise<void> {
    const listServices = async (): Promise<string[]> => {
      const apps = JSON.parse((await client.call('GET', '/apps')).text) as { 'service-id': string }[]
      return apps.map(app => app['service-id'])
    }
    if (this.#options.waitsForIdleTimeout) {
      // Superseded versions would stay for their fallback period and stale timeout.
      for (const id of await listServices()) if (id !== this.#serviceId) await client.call('DELETE', `/apps/${id}`)
      await override(client, this.#serviceId, { 'idle-timeout-mins': 1 })
    } else await client.call('DELETE', `/token?token=${TOKEN}`)
    await client.until(async () => {
      assert.deepEqual(await this.#platform.inventory(), { services: [], instances: [] })
      assert.deepEqual(await listServices(), [])
    })
  }

  /** Writes a version of the token, and returns the id of its service. */
  async #deploy({ waiter }: ScenarioClient, version: string, changes: Description = {}): Promise<string> {
    const description = describeService(backendCommand({ VERSION: version }), {
      name: TOKEN,
      version,
      cpus: 0.01,
      mem: 32,
      'max-instances': this.#options.instances,
      'grace-period-secs': 120,
      'scale-up-factor': 0.99,
      // Until the step that scales down, an instance that disappears is a fault.
      'scale-down-factor': 0.000001,
      ...this.#platform.parameters,
      ...changes,
    })
    await postToken(waiter, TOKEN, description)
    const response = await waiter.request({ path: '/service-id?latest=true', headers: { 'x-waiter-token': TOKEN } })
    assert.equal(response.status, 200, response.text)
    return response.text
  }

  /** Keeps `count` instances busy, and checks that none was lost and that no other exists. */
  async #occupy(client: ScenarioClient, count: number): Promise<HeldRequest[]> {
    const held = await client.hold(count)
    for (const { instanceId } of held) this.#expected.add(instanceId)
    assert.deepEqual(idsOf(held), [...this.#expected].sort())
    await this.#untilExactly(client, idsOf(held))
    return held
  }

  async #killVictim(client: ScenarioClient): Promise<void> {
    const victim = this.#victim
    if (victim === undefined) return
    const exists = async (): Promise<boolean> => (await this.#platform.inventory()).instances.includes(victim)
    await client.until(async () => {
      const { status, text } = await client.call('POST', `/apps/${this.#serviceId}/instance/${victim}/kill`)
      assert.ok(status === 200 || !(await exists()), text)
    })
    await client.until(async () => assert.ok(!(await exists()), `${victim} was killed and still exists`))
    this.#expected.delete(victim)
    this.#victim = undefined
    this.#killed += 1
  }

  async #untilExactly(client: ScenarioClient, ids: readonly string[]): Promise<void> {
    await client.until(async () => assert.deepEqual((await this.#platform.inventory()).instances.toSorted(), ids))
  }
}

async function override(client: ScenarioClient, serviceId: string, parameters: Description): Promise<void> {
  const { status, text } = await client.call('POST', `/apps/${serviceId}/override`, parameters)
  assert.equal(status, 200, text)
}

async function finish(requests: readonly HeldRequest[]): Promise<void> {
  await Promise.all(requests.map(request => request.finish()))
}

function idsOf(requests: readonly HeldRequest[]): string[] {
  return requests.map(({ instanceId }) => instanceId).sort()
}
