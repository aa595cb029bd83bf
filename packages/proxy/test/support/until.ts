import { eventually } from '@waiter/testkit'

/** Polls a condition that has no event. */
export async function until(condition: () => boolean): Promise<void> {
  await eventually(() => condition() || undefined, String(condition))
}
