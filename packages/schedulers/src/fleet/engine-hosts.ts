import type { ServiceDefinition } from '@waiter/services'
import type { PlatformStatus } from '../scheduler.ts'
import type { HostFollower } from './host-follower.ts'

/**
 * Returns the hosts that can run a service. One with an image goes to the hosts whose engine answers, or else waits on
 * one whose engine is down. If no host has an engine, any host is asked, and its refusal says what to configure.
 */
export function selectByEngine(all: readonly HostFollower[], definition: ServiceDefinition): readonly HostFollower[] {
  if (definition.effective.image === undefined) return all
  const equipped = all.filter(({ mirror }) => mirror.engine !== undefined)
  if (equipped.length === 0) return all
  const working = equipped.filter(({ isReachable, mirror }) => isReachable && mirror.engine?.outage === null)
  return working.length > 0 ? working : equipped
}

/** Tells one listener about the hosts' platform and its engines. It says nothing until some host has an engine. */
export class EngineReport {
  readonly #followers: ReadonlyMap<string, HostFollower>
  #listener: ((platforms: readonly PlatformStatus[]) => void) | undefined
  #reported = '[]'

  constructor(followers: ReadonlyMap<string, HostFollower>) {
    this.#followers = followers
  }

  watch(listener: (platforms: readonly PlatformStatus[]) => void): void {
    this.#listener = listener
    this.review()
  }

  review(): void {
    const engines = [...this.#followers].flatMap(([hostId, { mirror }]) =>
      mirror.engine ? [{ name: `containers@${hostId}`, kind: 'containers', outage: mirror.engine.outage }] : [],
    )
    const text = JSON.stringify(engines)
    if (this.#listener === undefined || text === this.#reported) return
    this.#reported = text
    this.#listener([{ name: 'process', kind: 'process', outage: null }, ...engines])
  }
}
