// Tests in this folder get their engine, further hosts and images from here.
import { assertIsolated } from '../support/namespaces/keeper.ts'
import { TestEngine } from './rig/engine.ts'
import { createHost } from './rig/hosts.ts'
import { parseEngine } from './rig/layout.ts'

export { IMAGES, pushImage } from './rig/images.ts'
export { OPEN_REGISTRY, PRIVATE_REGISTRY } from './rig/layout.ts'

assertIsolated()

/** This engine runs on the same host as the test. No other test file uses it. */
export const engine = new TestEngine(parseEngine(process.env['TEST_ENGINE']), 'a')

/** Starts a further host, and returns its engine. */
export function addHost(name: 'b' | 'c'): Promise<TestEngine> {
  return createHost(engine.kind, name)
}
