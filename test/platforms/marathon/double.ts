import { FakeMarathon } from '@waiter/testkit/marathon'
import { instanceIdOf } from '../../../packages/drivers/src/marathon/app-spec.ts'
import type { Inventory, Platform } from '../platform.ts'

export const BROKEN: Platform['broken'] = {
  parameters: { cmd: 'echo no such flag >&2; exit 3' },
  reason: /no such flag/,
}

export function toInventory(appIds: readonly string[], taskIds: readonly string[]): Inventory {
  return {
    services: appIds.map(id => id.slice(1)),
    instances: taskIds.map(id => instanceIdOf(id.split('.')[0] ?? '', id)),
  }
}

/** The test double of Marathon as a platform of the scenario. */
export async function openMarathonDouble(): Promise<Platform & { marathon: FakeMarathon }> {
  const marathon = await FakeMarathon.start({ credentials: { principal: 'waiter', secret: 'open sesame' } })
  return {
    marathon,
    config: { 'scheduler-config': { kind: 'marathon', marathon: { ...marathon.settings, user: 'services' } } },
    parameters: {},
    broken: BROKEN,
    inventory: () =>
      toInventory(
        marathon.api.visibleApps.map(app => app.definition.id),
        marathon.running(),
      ),
    onCall: listener => {
      marathon.afterCall = listener
    },
    [Symbol.asyncDispose]: () => marathon[Symbol.asyncDispose](),
  }
}
