import { type Clocks, type Logger, OwnerShares } from '@waiter/base'
import type { Exchange, OwnResponse } from '@waiter/proxy'
import {
  type Descriptor,
  type Entitlements,
  type FindRollout,
  resolvePinned,
  resolveVersion,
  type ServicesConfig,
  type TokenRecord,
} from '@waiter/services'
import { type Asset, type AssetVersion, findSite, listAssetVersions, readAssetPath } from '@waiter/services/assets'
import { acceptsHtml } from '../http/page-calls.ts'
import type { BackendFields } from '../request/backend-fields.ts'
import type { ServiceTable } from '../services/service-table.ts'
import { ASSET_LIMITS } from './asset-limits.ts'
import { type OldCode, RunningAssets } from './running-assets.ts'
import { SizedCache } from './sized-cache.ts'
import { type Listing, type ReadRelease, StoredAssets } from './stored-assets.ts'

export interface OldAssetsOptions {
  readonly table: ServiceTable
  readonly findToken: (name: string) => TokenRecord | undefined
  readonly findRollout: FindRollout
  readonly readRelease: ReadRelease
  readonly backendFields: Pick<BackendFields, 'linesOf'>
  readonly config: ServicesConfig
  readonly entitlements: Entitlements
  readonly clocks: Clocks
  readonly log: Logger
}

/** An admitted request, and the version that it has reached. */
interface Sought {
  readonly exchange: Exchange
  readonly descriptor: Descriptor
}

/**
 * Finds the asset that an open page needs, after the serving version has said that it has none
 * (docs/reference/versions.md#open-pages). It looks in the releases of other versions first, and then asks their code.
 */
export class OldAssets {
  readonly #options: OldAssetsOptions
  readonly #stored: StoredAssets
  readonly #running: RunningAssets
  readonly #searches = new OwnerShares(ASSET_LIMITS.searchesMax)

  constructor(options: OldAssetsOptions) {
    this.#options = options
    const nowMs = (): number => options.clocks.nowMs()
    const contents = new SizedCache<Uint8Array>(ASSET_LIMITS.contentBytesMax)
    const listings = new SizedCache<Listing>(ASSET_LIMITS.nameBytesMax)
    this.#stored = new StoredAssets({ ...options, contents, listings, nowMs })
    this.#running = new RunningAssets({ ...options, contents, nowMs })
  }

  /** Returns true if the request asks for an asset that another version may have. */
  mayHave({ exchange: { head }, descriptor }: Sought): boolean {
    // A page may have an asset's name, as in the file view of a Git server. No browser asks for a script in this way.
    if (readAssetPath(head.path) === undefined || acceptsHtml(head)) return false
    if ((head.method !== 'GET' && head.method !== 'HEAD') || head.bodyKind !== 'none' || head.isUpgrade) return false
    return this.#searches.hasRoom(descriptor.serviceId) && this.#listVersions(descriptor).length > 0
  }

  /** Returns the response with the asset, or undefined if no version has it. Call it only after `mayHave`. */
  async find(sought: Sought): Promise<OwnResponse | undefined> {
    const { exchange, descriptor } = sought
    const asset = readAssetPath(exchange.head.path)!
    const versions = this.#listVersions(descriptor)
    this.#searches.take(descriptor.serviceId)
    const body = await this.#search(sought, asset, versions).finally(() => this.#searches.release(descriptor.serviceId))
    if (body === undefined) return undefined
    // A version may have been ended or withdrawn during the search.
    const left = this.#listVersions(descriptor).map(({ version }) => version.id)
    if (versions.some(({ version }) => !left.includes(version.id))) return await this.find(sought)
    const headers = [
      ['content-type', asset.type],
      // A shared cache would go on serving the file after its owner has ended that.
      ['cache-control', 'private, max-age=3600'],
      ['x-content-type-options', 'nosniff'],
    ] as const
    return { status: 200, headers, body }
  }

  async #search({ exchange, descriptor }: Sought, asset: Asset, versions: readonly AssetVersion[]) {
    const untilMs = this.#options.clocks.nowMs() + ASSET_LIMITS.searchMsMax
    const unsure: OldCode[] = []
    const lookups = versions.map(
      ({ version: { write } }) => write.release && this.#stored.find(write.release, findSite(write), asset),
    )
    for (const [index, one] of versions.entries()) {
      const stored = await lookups[index]
      if (stored instanceof Uint8Array) return stored
      if (stored !== 'absent' && one.mayRun && !asset.isPicture) unsure.push(...this.#resolve(one, descriptor))
    }
    return await this.#running.find(unsure, exchange, untilMs)
  }

  /** No other version answers for one that a request names, and none for a service that it has described itself. */
  #listVersions({ discovery, hasDescriptionHeaders }: Descriptor): readonly AssetVersion[] {
    const { findToken, findRollout, config, clocks } = this.#options
    const [serving] = discovery.records
    const isPlain = discovery.names.length === 1 && discovery.version === undefined && !hasDescriptionHeaders
    const record = isPlain && serving !== undefined ? findToken(serving.token) : undefined
    if (serving === undefined || record?.owner !== serving.record.owner || record.deleted === true) return []
    const present = { token: serving.token, record, rollout: findRollout(serving.token), config }
    return listAssetVersions(present, serving.record, clocks.wallMs())
  }

  /** A user who has agreed to run one version under their account has not agreed to another. */
  #resolve({ version }: AssetVersion, { discovery, effective, runAsUserSource }: Descriptor): OldCode[] {
    const { findToken, config, entitlements } = this.#options
    const { token } = discovery.records[0]!
    const record = findToken(token)
    if (record === undefined || runAsUserSource === 'requester') return []
    const context = { token, config, entitlements, requester: effective['run-as-user'] }
    const [ordinary, pinned] = [resolveVersion(version.write, context), resolvePinned(record, version.id, context)]
    if (!ordinary.ok || !pinned.ok) return []
    return [{ ordinary: ordinary.value, pinned: version.isLatest ? undefined : pinned.value }]
  }
}
