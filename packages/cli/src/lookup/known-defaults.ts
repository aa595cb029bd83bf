// During a rolling upgrade, `waiter deploy` leaves out the defaults that a member of the cluster does not know yet.
import { printable } from '@waiter/base'
import type { JsonObject } from '@waiter/documents'
import { findKey, findUnknown, lacks, listNovelties, type MemberRelease, OLDEST_PEER_RELEASE } from '@waiter/services'
import { cliError, ignoreWaiterError } from '../errors.ts'
import { labelOf } from '../http/problems.ts'
import { listOf, textOf, type WaiterApi } from '../http/waiter-api.ts'

export interface KnownBody {
  readonly body: JsonObject
  /** One sentence for each default that was left out. */
  readonly notes: readonly string[]
}

/**
 * Removes the keys that the command has added by itself, and that a member does not know.
 *
 * @param chosen the stored token and the keys of the file and the flags. These stay, so that the cluster refuses them.
 */
export function keepKnownDefaults(
  body: JsonObject,
  chosen: readonly JsonObject[],
  members: readonly MemberRelease[],
): KnownBody {
  const defaults = Object.keys(body).filter(key => !chosen.some(keys => Object.hasOwn(keys, key)))
  // The version gate admits some new keys, but the router that takes the write may be one that has never heard of them.
  const keys = defaults.flatMap(name => findKey(name) ?? []).map(({ name, since }) => ({ key: name, since }))
  const parts = listNovelties(body, undefined).filter(({ key }) => defaults.includes(key))
  const unknown = new Map(findUnknown([...keys, ...parts], members).map(({ key, member }) => [key, member]))
  return {
    body: Object.fromEntries(Object.entries(body).filter(([key]) => !unknown.has(key))),
    notes: [...unknown].map(
      ([key, { nodeId, release }]) =>
        `The default for ${key} is left out, because ${nodeId} runs Waiter ${release}. Deploy again when all hosts are upgraded.`,
    ),
  }
}

/**
 * Lists the members with their releases. If the cluster does not answer, the list is empty, and the write reports why.
 *
 * @throws WaiterError if the cluster is too old for this command
 */
export async function readMemberReleases(api: WaiterApi): Promise<readonly MemberRelease[]> {
  const answer = await api.readMembers().catch(ignoreWaiterError)
  const listed = listOf(answer ?? {}, 'members')
  // The record of a member that is down may name a release that it ran long ago.
  const led = listed.find(member => member['leader?'] === true)
  if (led !== undefined && lacks(textOf(led, 'release'), OLDEST_PEER_RELEASE))
    throw cliError(
      'refused',
      printable(
        `${labelOf(api.cluster)} runs Waiter ${textOf(led, 'release')}, and this command needs ${OLDEST_PEER_RELEASE} or later. Upgrade Waiter there, or use the waiter command of its release.`,
      ),
    )
  return listed.map(member => ({ nodeId: textOf(member, 'node'), release: textOf(member, 'release') }))
}
