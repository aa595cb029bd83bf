import { listAmendedEtags } from '@waiter/applications'
import { quoteWord, WaiterError } from '@waiter/base'
import {
  chooseStarter,
  descriptionKey,
  editableOf,
  findVersion,
  isPermitted,
  type JsonObject,
  listKeptAccess,
  mayInspect,
  mayOperate,
  type PreviousToken,
  planRollback,
  resolveVersion,
  roleTowards,
  type TokenPostDecision,
  type TokenRecord,
  tokenEtag,
} from '@waiter/services'
import {
  type DeploymentReport,
  deploymentOf,
  describeTrafficElsewhere,
  type HistoryEntry,
  historyOf,
  planSuccession,
  type Restart,
  type RolledBack,
  type ServiceStatus,
  type StepOutputReport,
  type TokenStanding,
  type VersionWritten,
} from '@waiter/status'
import type { ApiParts } from '../api-context.ts'
import { findGoneReleases, RELEASE_GONE, requireUsableRelease } from '../releases/release-access.ts'
import { allowStepAgain, type RetryWishes, readStepOutput, readStepRun, reportSteps } from '../status/release-steps.ts'
import { TokenInspector } from '../status/token-inspector.ts'
import {
  accepted,
  requireLive,
  requireMatch,
  requireMayChange,
  requireNoOtherWriter,
  tokenRefusal,
} from '../writers/token-refusals.ts'
import { StoredQueue } from './stored-queue.ts'
import { requireUnusedTags } from './tag-warnings.ts'

export interface TokenCall {
  readonly token: string
  readonly requester: string
  readonly host: string
  readonly ifMatch: string | undefined
}

/** The deployment actions that one user can perform on one token. */
export class Deployments {
  readonly #parts: ApiParts
  readonly #inspector: TokenInspector
  readonly #call: TokenCall

  constructor(parts: ApiParts, call: TokenCall) {
    this.#parts = parts
    this.#inspector = new TokenInspector(parts)
    this.#call = call
  }

  /** @param openAddresses returns a function that finds the address of each write */
  async history(
    openAddresses: (standing: TokenStanding) => Promise<(write: PreviousToken) => HistoryEntry['address']>,
  ): Promise<readonly HistoryEntry[]> {
    const record = await this.#read()
    const { standing } = await this.#inspector.inspect(this.#call.token, record, record.owner)
    const addressOf = await openAddresses(standing)
    const releases = standing.versions.map(version => version.record.release)
    const gone = await findGoneReleases(
      this.#parts,
      releases.filter(release => release !== undefined),
    )
    return historyOf(standing).map((found, index) => {
      const entry = { ...found, address: addressOf(standing.versions[index]!.record) }
      const isGone = gone.has(releases[index] ?? '')
      return isGone ? { ...entry, reason: `${RELEASE_GONE} ${entry.reason ?? ''}`.trim() } : entry
    })
  }

  /** Starts the latest version as a request would, unless it is already running, and returns its rollout state. */
  async deploy({ isForOwner = false }: { readonly isForOwner?: boolean } = {}): Promise<DeploymentReport> {
    const { token, requester } = this.#call
    const record = await this.#readToChange()
    const { services: config, entitlements } = this.#parts.options
    const owner = isForOwner ? chooseStarter(record, { requester, config, entitlements }) : undefined
    const { standing, details } = await this.#inspector.inspect(token, record, owner ?? requester)
    const deployment = deploymentOf(standing)
    if (deployment.state === 'idle') this.#start(standing, owner ?? requester)
    const failure = this.#inspector.failureOf(details, [standing.latest.serviceId], requester, standing)
    const { service, succession } = standing.latest
    const doubt = succession?.isInDoubt ? { doubt: succession.reason } : {}
    // Without the service, only the stored reason of a withdrawal knows the symptom.
    const symptom = deployment.state === 'blocked' ? null : service?.symptom
    const elsewhere = describeTrafficElsewhere(standing, details)
    const steps = await reportSteps(this.#parts, token, record, deployment)
    const otherPort = service?.otherPort === undefined ? {} : { 'other-port': service.otherPort }
    const starter = owner === undefined ? {} : { 'started-for': owner }
    const amends = listAmendedEtags(record)
    const amended = amends.length === 0 ? {} : { amends, keep: record.keep }
    const notes = { ...doubt, ...otherPort, ...amended, ...starter, ...(elsewhere.length > 0 && { elsewhere }) }
    return { ...deployment, instances: service?.healthy ?? 0, symptom, ...notes, ...failure, ...steps }
  }

  /** Returns the state of a release step, and a piece of its output. @param version a tag or id; default: the latest */
  async releaseStep(position: Parameters<typeof readStepOutput>[2], version?: string): Promise<StepOutputReport> {
    const { token, requester } = this.#call
    const record = await this.#read()
    const { entitlements, services } = this.#parts.options
    // Where only one user exists, a step runs even if the token names none.
    const isOpen = services.oneUser !== undefined && (record['run-as-user'] ?? '*') === '*'
    const service = isOpen ? { ...record, 'run-as-user': services.oneUser } : record
    if (!mayInspect(requester, service, entitlements) && !mayOperate(requester, record, entitlements))
      throw tokenRefusal(token, 403, `Only those who may read the logs of ${token} may read its release step`)
    const write = version === undefined ? record : findVersion(record, version)?.write
    const run = write && (await readStepRun(this.#parts, token, write))
    const which = version === undefined ? 'the latest version' : `the version ${version}`
    if (run === undefined) throw tokenRefusal(token, 404, `No release step has run for ${which} of ${token}`)
    if (run.owner !== record.owner || run.user !== record['run-as-user'])
      throw tokenRefusal(token, 403, `The release step of ${token} has run for another owner or run-as-user`)
    return await readStepOutput(this.#parts, run, position)
  }

  async rollback(to: string | undefined): Promise<RolledBack> {
    const { token, requester } = this.#call
    requireNoOtherWriter(token, await this.#read())
    const latest = await this.#readToChange()
    const rollout = this.#parts.rollouts.find(token, latest)
    const input = {
      token,
      latest,
      to,
      viewer: { requester, entitlements: this.#parts.options.entitlements },
      rollout,
      config: this.#parts.options.services,
    }
    const body = accepted(planRollback(input))
    const keys = listKeptAccess(input)
    const kept = keys.length > 0 && { 'kept-access': keys }
    await requireUsableRelease(this.#parts, this.#call, body)
    const { etag, record } = await this.#write(latest, body, { isRetry: false })
    // A withdrawal outlasts writes, but a user who names a withdrawn version wants it to be tried again.
    if (!rollout?.withdrawn.some(({ key }) => key === descriptionKey(record))) {
      await this.#startWritten(record)
      return { etag, version: record.version ?? null, ...kept }
    }
    const { standing } = await this.#inspector.inspect(token, record, requester)
    return { ...(await this.#tryAgain(record, standing.latest.service)), ...kept }
  }

  /** Withdraws the latest version, whose front page a deployment has found broken. @param status what `/` answers */
  async withdraw(status: number): Promise<VersionWritten> {
    const { token, requester } = this.#call
    const record = await this.#readToChange()
    const { serviceId = '', etag } = (await this.#inspector.inspect(token, record, requester)).standing.latest
    const reason = `It answers / with ${status}.`
    const { refusal } = (await this.#inspector.link.withdrawVersion({ serviceId, token, etag, reason })) ?? {
      refusal: 'The leader runs an earlier release, which cannot withdraw it.',
    }
    if (refusal !== undefined) throw tokenRefusal(token, 409, refusal)
    return { etag, version: record.version ?? null }
  }

  /** Gives a withdrawn version or a failed release step another try, with new instances. */
  async retry(wishes: RetryWishes = {}): Promise<VersionWritten> {
    const { token, requester } = this.#call
    const record = await this.#readToChange()
    const { latest } = (await this.#inspector.inspect(token, record, requester)).standing
    const isWithdrawn = latest.withdrawal !== undefined
    if ((await allowStepAgain(this.#parts, token, record, isWithdrawn, wishes)) || isWithdrawn)
      return await this.#tryAgain(record, latest.service)
    const hasRun = (await readStepRun(this.#parts, token, record))?.state === 'succeeded'
    const again = hasRun ? ' Its release step has succeeded, and runs again only with --release-step.' : ''
    throw tokenRefusal(
      token,
      409,
      `The latest version of ${token} is not withdrawn.${again} To replace its instances: waiter restart ${quoteWord(token)}`,
    )
  }

  async #tryAgain(record: TokenRecord, service: ServiceStatus | undefined): Promise<VersionWritten> {
    // Delete the old service. Its failures would count against the retry, and its backoff would delay the next start.
    if (service !== undefined && (await this.#isOnlyOurs(service))) await this.#inspector.link.deleteService(service.id)
    const written = await this.#write(record, editableOf(record), { isRetry: true })
    await this.#startWritten(written.record)
    return { etag: written.etag, version: record.version ?? null }
  }

  /** Starts a version that has just been written. If that fails, the write still holds, and the next request starts it. */
  async #startWritten(record: TokenRecord): Promise<void> {
    const { token, requester } = this.#call
    // Such a token has a service for each user, and only their requests say which ones are needed.
    if (record['run-as-user'] === '*') return
    try {
      const { standing } = await this.#inspector.inspect(token, record, requester)
      if (deploymentOf(standing).state === 'idle') this.#start(standing, requester)
    } catch (error) {
      if (!(error instanceof WaiterError)) throw error
    }
  }

  /**
   * Replaces the instances that get the token's requests. Healthy ones keep serving until their replacements are ready.
   * The answer leaves out pinned services, so that a broken old version does not fail a client that waits.
   */
  async restart(): Promise<Restart> {
    const { token, requester } = this.#call
    const { link } = this.#inspector
    const record = await this.#read()
    const { standing, details } = await this.#inspector.inspect(token, record, record.owner)
    const { chosen, predecessor, percent } = standing
    const ids = [chosen.serviceId, percent < 100 ? predecessor?.serviceId : undefined]
    const running = details.filter(({ status }) => ids.includes(status.id) && status.state !== 'idle')
    const { entitlements } = this.#parts.options
    const operated = this.#inspector.operatedBy(requester, standing)
    const isOperator = operated.length > 0 && running.every(({ status }) => operated.includes(status.id))
    const mayControl = (user: string): boolean => isPermitted('control', roleTowards(requester, user, entitlements))
    for (const user of running.length === 0 ? [record.owner] : running.map(({ status }) => status.user))
      if (!isOperator && !mayControl(user))
        throw tokenRefusal(token, 403, `Only ${user} and administrators may restart ${token}`)
    requireMatch(token, record, this.#call.ifMatch)
    const mayRestart = (user: string): boolean => (isOperator && user === record['run-as-user']) || mayControl(user)
    const pinned = details.filter(({ status }) => status.pinned && status.state !== 'idle' && mayRestart(status.user))
    for (const { status, instances } of [...running, ...pinned]) {
      // A stopping instance does not count as healthy, but it may still have requests.
      const mayHaveRequests = status.healthy > 0 || instances.some(({ state }) => state === 'stopping')
      if (!mayHaveRequests) await this.#startAfresh(status)
      else
        for (const instance of instances)
          await link.signalInstance({
            serviceId: status.id,
            instanceId: instance['instance-id'],
            kind: 'expire',
            drainTimeoutMs: 0,
          })
    }
    return {
      'service-ids': running.map(({ status }) => status.id),
      'instance-ids': running.flatMap(({ instances }) => instances.map(instance => instance['instance-id'])),
    }
  }

  /**
   * Deletes a service and starts it again, which resets the back-off after failed starts. Use it only for a service
   * without serving instances, so that no request is interrupted.
   */
  async #startAfresh({ id, sources, pinned }: ServiceStatus): Promise<void> {
    const { link } = this.#inspector
    const [view] = (await link.viewServices(id)).services
    if (view === undefined) return
    await link.deleteService(id)
    // The next request starts a pinned service.
    if (pinned !== undefined) return
    link.needService(view.definition, sources.filter(({ token }) => token === this.#call.token).slice(-1))
  }

  async #isOnlyOurs({ id, sources }: ServiceStatus): Promise<boolean> {
    const [view] = (await this.#inspector.link.viewServices(id)).services
    return view?.summary.isOnTheFly === false && sources.every(({ token }) => token === this.#call.token)
  }

  #start(standing: TokenStanding, requester: string): void {
    const { token, record } = standing
    const { services: config, entitlements } = this.#parts.options
    const resolved = accepted(resolveVersion(record, { token, requester, config, entitlements }))
    const { definition, reference: sourceTokens, isPreauthorized, effective } = resolved
    const mayStart = isPreauthorized || mayOperate(requester, record, entitlements)
    if (!mayStart && !entitlements.mayRunAs(requester, effective['run-as-user']))
      throw tokenRefusal(
        token,
        403,
        `Only ${effective['run-as-user']} may start ${token}, because it names no permitted-user`,
      )
    const { link } = this.#inspector
    const succession = planSuccession(standing, resolved)
    if (succession !== undefined) link.wantSuccession(succession)
    // The leader ignores a succession if it has forgotten an idle predecessor, so ask as a waiting request would.
    if (standing.predecessor?.isHealthy !== true) link.needService(definition, sourceTokens)
  }

  async #write(read: TokenRecord, body: JsonObject, { isRetry }: { isRetry: boolean }): Promise<TokenPostDecision> {
    const { options, tokenService } = this.#parts
    const { token, requester } = this.#call
    const input = { ...this.#call, body, isRetry, isRollback: !isRetry, ifMatch: tokenEtag(read), nowMs: Date.now() }
    // A retry keeps the code, so the open deployments go on.
    const queue = isRetry ? undefined : new StoredQueue(options.store, token)
    return await tokenService.post(
      input,
      (before, next) => requireUnusedTags(this.#parts, token, before, next),
      queue?.asRollback(options.entitlements.nameOf(requester)),
    )
  }

  async #read(): Promise<TokenRecord> {
    const { token } = this.#call
    return requireLive(token, await this.#parts.tokenService.readLive(token))
  }

  async #readToChange(): Promise<TokenRecord> {
    const record = await this.#read()
    requireMayChange(this.#call, record, this.#parts.options.entitlements)
    requireMatch(this.#call.token, record, this.#call.ifMatch)
    return record
  }
}
