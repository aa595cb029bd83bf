import { type Millis, WaiterError } from '@waiter/base'
import { type ServicesConfig, type TokenRecord, tagsOf } from '@waiter/services'
import { type DeclaredTag, endUndeclared, planTags, type TagProblems } from '@waiter/services/objects'
import { ApiError } from '../api/api-error.ts'
import type { Confirm, ObjectTokens } from './object-tokens.ts'

export interface DeclaredTags {
  readonly token: string
  /** The token as its object has written it. */
  readonly record: TokenRecord
  readonly declared: readonly DeclaredTag[]
  readonly config: ServicesConfig
  readonly nowMs: Millis
}

/** Gives a token the tags that its object declares. @returns why some of them are not set */
export async function keepTags(
  tags: ObjectTokens['tags'],
  { token, record, declared, config, nowMs }: DeclaredTags,
  confirm: Confirm,
): Promise<TagProblems> {
  const common = { token, config, nowMs, user: record.owner, findHostHolder: tags.findHostHolder }
  const planFor = (live: TokenRecord) =>
    planTags(declared, { ...common, record: live, rollout: tags.findRollout(token) })
  const plan = planFor(record)
  if (plan.record === record) return plan.problems
  /** Returns the reason if the change is not stored. */
  const store = async (change: (live: TokenRecord) => TokenRecord): Promise<string | undefined> => {
    const changeOwn = (live: TokenRecord): TokenRecord | undefined => {
      const changed = live['kubernetes-object'] === record['kubernetes-object'] ? change(live) : live
      return changed === live ? undefined : changed
    }
    try {
      await tags.change(token, changeOwn, confirm)
      return undefined
    } catch (error) {
      if (!(error instanceof WaiterError) || error instanceof ApiError) throw error
      return error.message
    }
  }
  const obstacle = await store(live => planFor(live).record)
  if (obstacle === undefined) return plan.problems
  // A full quota must not keep a version open that the object no longer declares.
  const removal = await store(live => endUndeclared(declared, { record: live, nowMs }))
  if (removal !== undefined) throw new Error(removal)
  const unset = tagsOf(plan.record).filter(tag => !tagsOf(record).includes(tag))
  return new Map([...plan.problems, ...unset.map(({ name }) => [name, obstacle] as const)])
}
