import { resolveVersion, tokenEtag } from '@waiter/services'
import type { ServiceDetails, TokenStanding } from '@waiter/status'
import type { ApiParts } from '../api-context.ts'
import { Deployments, type TokenCall } from '../deployments/deployments.ts'
import { TokenInspector } from '../status/token-inspector.ts'

/** The state of a token before its secrets change. */
interface Before {
  readonly standing: TokenStanding
  readonly details: readonly ServiceDetails[]
}

/**
 * The effect of a change on the token's instances:
 * - `none`: nothing has changed, or nothing runs.
 * - `replace`: the leader replaces the running instances.
 * - `new-version`: the first secret has made a new version, which is starting.
 * - `retry`: the latest version was failing or withdrawn, and is starting again.
 */
type Effect = 'none' | 'replace' | 'new-version' | 'retry'

interface Begun {
  readonly etag: string
  readonly effect: Effect
  readonly 'instance-ids': readonly string[]
}

/**
 * Starts the versions of a token that a change of its secrets may have repaired or created. The leader replaces running
 * instances by itself (`SecretsKeeper`). A failure here does not fail the change: it is stored, and the next start uses it.
 */
export class SecretsRollout {
  readonly #parts: ApiParts
  readonly #call: TokenCall
  readonly #inspector: TokenInspector

  constructor(parts: ApiParts, call: TokenCall) {
    this.#parts = parts
    this.#call = call
    this.#inspector = new TokenInspector(parts)
  }

  /** Returns undefined if the token does not exist, or if the leader does not answer. */
  async inspect(): Promise<Before | undefined> {
    const { token } = this.#call
    const record = await this.#parts.tokenService.readLive(token)
    return record && (await this.#inspector.inspect(token, record, record.owner).catch(error => this.#warn(error)))
  }

  /** @param before undefined if nothing needs to start */
  async begin(before: Before | undefined): Promise<Begun> {
    const started = before && (await this.#start(before).catch(error => this.#warn(error)))
    const record = await this.#parts.tokenService.readLive(this.#call.token)
    const replaced = before?.standing.record['secrets-id'] === undefined ? [] : listServingInstances(before)
    return {
      etag: record === undefined ? '' : tokenEtag(record),
      effect: started ?? (replaced.length > 0 ? 'replace' : 'none'),
      'instance-ids': replaced,
    }
  }

  /** Returns undefined if no version had to start. */
  async #start({ standing, details }: Before): Promise<Effect | undefined> {
    const { latest, record, obstacle } = standing
    const deployments = new Deployments(this.#parts, this.#call)
    const isFirst = record['secrets-id'] === undefined
    const isRunning = details.some(({ status }) => status.state !== 'idle')
    const { service } = latest
    const isFailing =
      service !== undefined && service.healthy === 0 && (service.state === 'failing' || service.isCrashing)
    const isRetry = latest.withdrawal !== undefined || isFailing
    if (obstacle !== undefined || !(isRetry || (isFirst && isRunning))) return undefined
    // The first secret makes a new service, which has no failures yet.
    if (!isFirst && latest.withdrawal !== undefined) await deployments.retry()
    else if (!isFirst && service !== undefined) await this.#inspector.link.deleteService(service.id)
    if (isFirst) await this.#startCopiedFallback()
    await deployments.deploy()
    return isRetry ? 'retry' : 'new-version'
  }

  /** Starts the copy of the fallback that the first secret may have written (`addSecretsId`). */
  async #startCopiedFallback(): Promise<void> {
    const { token } = this.#call
    const copy = (await this.#parts.tokenService.readLive(token))?.previous
    if (copy?.['secrets-id'] === undefined) return
    const { services: config, entitlements } = this.#parts.options
    const resolved = resolveVersion(copy, { token, requester: config.oneUser, config, entitlements })
    if (resolved.ok) this.#inspector.link.needService(resolved.value.definition, resolved.value.reference)
  }

  #warn(error: unknown): undefined {
    const { token } = this.#call
    this.#parts.options.log.warn({ err: error, token }, 'could not start a token after a change of its secrets')
    return undefined
  }
}

function listServingInstances({ standing: { chosen, predecessor, percent }, details }: Before): readonly string[] {
  const serviceIds = [chosen.serviceId, percent < 100 ? predecessor?.serviceId : undefined]
  const serving = details.filter(({ status }) => serviceIds.includes(status.id) && status.healthy > 0)
  return serving.flatMap(({ instances }) => instances.map(instance => instance['instance-id']))
}
