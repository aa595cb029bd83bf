/** An administrator's commands start the owner's service of a token that would run as whoever calls it. */
import { quoteWord } from '@waiter/base'
import { FEATURES_SINCE, lacks } from '@waiter/services'
import { labelOf } from '../http/problems.ts'
import { type Json, objectOf, textOf, type WaiterApi } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { printable } from '../output/printable.ts'

export interface AsMeOptions {
  /** True if a token without `run-as-user` may run under an administrator's own account. */
  readonly asMe?: boolean | undefined
}

/** Whether each cluster's router would ignore `for-owner`. */
const ignoring = new WeakMap<WaiterApi, Promise<boolean>>()

export function runsAsCaller(body: Json): boolean {
  return (body['run-as-user'] ?? '*') === '*'
}

export function describeOwnersService(token: string, user: string): string {
  return `${token} names no run-as-user, so this is the service of ${user}. --as-me runs it under your own account.`
}

/** A router of an earlier release runs the token under an administrator's account. A refusal would break their scripts. */
export async function warnOfLending(io: Io, api: WaiterApi, token: string, { asMe }: AsMeOptions): Promise<void> {
  if (asMe === true || !(await ignoresForOwner(api))) return
  const body = (await api.readToken(token))?.body
  if (body === undefined || !runsAsCaller(body)) return
  const [user, owner] = [await api.whoAmI(), textOf(body, 'owner')]
  if (user === owner || (await api.listTokens({ owner, 'can-manage-as-user': user })).length === 0) return
  const warning = `${quoteWord(token)} names no run-as-user, and ${labelOf(api.cluster)} runs an earlier release, which runs the command of ${owner} under your account. Upgrade it.`
  io.err(printable(`waiter: ${warning}`))
}

async function ignoresForOwner(api: WaiterApi): Promise<boolean> {
  const answer =
    ignoring.get(api) ??
    api.readSettings().then(settings => {
      const isOneUser = textOf(objectOf(settings, 'authenticator-config'), 'kind') === 'one-user'
      return !isOneUser && lacks(textOf(settings, 'git-version'), FEATURES_SINCE['for-owner'])
    })
  ignoring.set(api, answer)
  answer.catch(() => ignoring.delete(api))
  return await answer
}
