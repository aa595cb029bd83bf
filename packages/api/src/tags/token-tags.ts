import { keepsByItself } from '@waiter/applications'
import { quoteWord, type WaiterError } from '@waiter/base'
import {
  endTag,
  findReplaced,
  isSingleInstance,
  type JsonObject,
  listReplaced,
  type PreviousToken,
  parseTokenBody,
  planPromotion,
  refuseAllTags,
  refuseMigration,
  resolveVersion,
  setTag,
  type TagWish,
  type TokenRecord,
  tagsOf,
} from '@waiter/services'
import { warnOfCallers } from '@waiter/services/use'
import type { TagEntry } from '@waiter/status'
import { type ApiCall, type ApiParts, userOf } from '../api-context.ts'
import { lookForFiles } from '../data/temporary-files.ts'
import { presentOf, warnOfTagsOf } from '../deployments/tag-warnings.ts'
import { requireUsableRelease } from '../releases/release-access.ts'
import { allowStepAgain, readStepRun } from '../status/release-steps.ts'
import { requireKnownKeys } from '../version-gate.ts'
import {
  accepted,
  requireLive,
  requireMatch,
  requireMayChange,
  requireNoOtherWriter,
  tokenRefusal,
} from '../writers/token-refusals.ts'
import { type Companion, checkCronTimes } from '../writers/token-service.ts'
import { Addresses } from './addresses.ts'
import { readUse } from './read-use.ts'

const NO_EXPIRY =
  'The tag does not expire, because the tokens are in Redis, where other clusters may serve its requests.'

/** Reads and changes the tags of one token, with the rights of the user who calls. */
export class TokenTags {
  readonly #call: ApiCall
  readonly #parts: ApiParts
  readonly #token: string

  constructor(call: ApiCall, parts: ApiParts, token: string) {
    this.#call = call
    this.#parts = parts
    this.#token = token
  }

  /** @param looks has the hosts look for a store first */
  async list(looks = false): Promise<{ readonly tags: readonly TagEntry[]; readonly refusal?: string }> {
    const record = await this.#read()
    const refusal = refuseAllTags(presentOf(this.#parts, this.#token, looks ? await this.#withStore(record) : record))
    return { tags: await this.#render(record), ...(refusal !== undefined && { refusal }) }
  }

  /**
   * @param description a whole token, which becomes a version under this tag alone
   * @param turn joins the queue of the tag's trials to the write
   */
  async set(
    wish: Omit<TagWish, 'trial'>,
    description: JsonObject | undefined,
    turn?: Companion,
  ): Promise<{ readonly tag: TagEntry; readonly warnings: readonly string[] }> {
    const [parts, token] = [this.#parts, this.#token]
    const read = this.#requireWriter(await this.#read())
    const trial = description && (await this.#checkTrial(description, read))
    const isNew = !tagsOf(read).some(({ name }) => name === wish.name)
    const refusal = isNew && refuseAllTags(presentOf(parts, token, await this.#withStore(read)))
    if (refusal)
      throw tokenRefusal(token, 409, `The tag ${wish.name} would not answer beside another version. ${refusal}`)
    const findHostHolder = (host: string): string | undefined => parts.tokens.listHolders(host)[0]
    const { record, warnings } = await this.#change(wish.name, turn, live => {
      requireMatch(token, live, this.#call.req.header('if-match'))
      // The trial was checked for the owner that the token had then.
      if (this.#requireWriter(live).owner !== (trial?.owner ?? live.owner))
        throw tokenRefusal(token, 409, 'A trial cannot have another owner than its token')
      const input = { ...presentOf(parts, token, live), user: userOf(this.#call), nowMs: Date.now(), findHostHolder }
      const tagged = accepted(setTag({ ...wish, trial }, input))
      const migration = trial && wish.runsReleaseStep && refuseMigration(trial, { ...input, record: tagged }, live)
      if (migration) throw tokenRefusal(token, 409, migration)
      return tagged
    })
    // A failed release step runs again, because the user may have repaired the database since.
    if (trial && wish.runsReleaseStep && (await readStepRun(parts, token, trial))?.state === 'failed')
      await allowStepAgain(parts, token, trial, false, {})
    const tag = (await this.#render(record)).find(({ name }) => name === wish.name)!
    const isShared = typeof wish.expiresAfterHours === 'number' && (await parts.options.store.describeShared?.())
    return { tag, warnings: [...warnings, ...(isShared ? [NO_EXPIRY] : [])] }
  }

  async remove(name: string): Promise<{ readonly warnings: readonly string[] }> {
    const { warnings } = await this.#change(name, undefined, live => {
      const record = endTag(this.#requireWriter(live), { name, time: Date.now(), cause: 'removed' })
      if (record === undefined) throw this.#noSuchTag(name)
      return record
    })
    return { warnings }
  }

  /** Returns the token to write, so that a tagged version gets all requests, and the settings that are newer than it. */
  async planPromotion(name: string): Promise<{ readonly body: JsonObject; readonly newer: readonly string[] }> {
    const record = this.#requireWriter(await this.#read())
    const tag = tagsOf(record).find(one => one.name === name)
    if (tag === undefined) throw this.#noSuchTag(name)
    const body = planPromotion(tag.write, record, findReplaced(tag, record))
    return { body, newer: Object.keys(listReplaced(body, planPromotion(tag.write, record))) }
  }

  /** Says what a write would do to the tags. A body that the write would refuse gets no warning. */
  async warnOf(body: JsonObject): Promise<readonly string[]> {
    const record = this.#requireWriter(await this.#read())
    const decided = await this.#decide(body)
    return decided.ok ? warnOfTagsOf(this.#parts, this.#token, record, decided.value.record) : []
  }

  /** Returns the token with a store that its hosts find now. The leader notes that only a moment later. */
  async #withStore(record: TokenRecord): Promise<TokenRecord> {
    if (!keepsByItself(record) || isSingleInstance(record)) return record
    const { notice, stores = [] } = await lookForFiles(this.#call, this.#parts, this.#token, undefined)
    const store = [...(notice?.places ?? []), ...stores].find(({ holds, when }) => holds && when)?.files[0]
    return { ...record, 'version-tags': { live: [], ended: [], ...record['version-tags'], store } }
  }

  /** Changes one tag, and says what that does to its callers. */
  async #change(name: string, turn: Companion | undefined, change: (live: TokenRecord) => TokenRecord) {
    const [{ tokenService, versionUse }, token] = [this.#parts, this.#token]
    let before: TokenRecord | undefined
    const noting = (live: TokenRecord): TokenRecord => {
      before = live
      return change(live)
    }
    const record = await tokenService.changeTags(token, noting, undefined, turn)
    const use = await versionUse.read(token, before!)
    return { record, warnings: warnOfCallers({ token, name, before: before!, after: record }, use, Date.now()) }
  }

  /** A trial must pass the checks of a write, because the leader runs it and its owner may promote it. */
  async #checkTrial(body: JsonObject, live: TokenRecord): Promise<PreviousToken> {
    const [parts, token, { requester }] = [this.#parts, this.#token, this.#call.env]
    await requireKnownKeys(parts, token, body)
    await requireUsableRelease(parts, { requester, token }, body)
    const decided = accepted(await this.#decide(body, true))
    // A promotion sends the trial as a write, together with the keys that the token keeps.
    for (const sent of [body, planPromotion(decided.record, live)]) {
      const parsed = parseTokenBody(JSON.stringify(sent))
      if (!parsed.ok)
        throw tokenRefusal(token, 400, `The trial is too large for a token. ${parsed.error.details['reason']}`)
    }
    await checkCronTimes({ token, body, nowMs: Date.now() })
    const { services: config, entitlements } = parts.options
    accepted(resolveVersion(decided.record, { token, requester, config, entitlements }))
    return decided.record
  }

  #decide(body: JsonObject, isTrial = false) {
    const { requester, exchange } = this.#call.env
    const input = { token: this.#token, body, requester, host: exchange.head.authority, nowMs: Date.now() }
    return this.#parts.tokenService.check({ ...input, isTrial })
  }

  async #render(record: TokenRecord): Promise<readonly TagEntry[]> {
    const facts = { ...(await readUse(this.#call, this.#parts, this.#token, record)), services: [] }
    const addresses = new Addresses(this.#call, this.#parts, facts)
    return tagsOf(record).map(tag => addresses.ofTag(tag))
  }

  async #read(): Promise<TokenRecord> {
    return requireLive(this.#token, await this.#parts.tokenService.readLive(this.#token))
  }

  #requireWriter(record: TokenRecord): TokenRecord {
    const token = this.#token
    requireNoOtherWriter(token, record)
    requireMayChange({ token, requester: this.#call.env.requester }, record, this.#parts.options.entitlements)
    return record
  }

  #noSuchTag(name: string): WaiterError {
    const token = this.#token
    return tokenRefusal(
      token,
      404,
      `${token} has no tag ${JSON.stringify(name)}. See: waiter tag list ${quoteWord(token)}`,
    )
  }
}
