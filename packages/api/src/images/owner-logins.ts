import { updateRecord, WaiterError } from '@waiter/base'
import { isPermitted, roleTowards, STORE_PREFIXES } from '@waiter/services'
import { changeLogin, type LoginsRecord, openLogin, parseRegistry, type RegistryLogin } from '@waiter/services/images'
import type { ApiParts } from '../api-context.ts'
import { badRequest } from '../contract/query.ts'

/** Writes of one user's logins rarely conflict. After this many conflicts, the client must retry. */
const CONFLICTS_MAX = 10
/** The name becomes part of a key of the store, which has at most 512 bytes. */
const OWNER = /^\P{C}{1,120}$/u

/** A user's logins as the API shows them, which is without the passwords. */
interface ListedLogins {
  readonly owner: string
  readonly logins: readonly object[]
}

/** Lists and changes the registry logins of one user. */
export class OwnerLogins {
  readonly #options: ApiParts['options']
  readonly #owner: string
  readonly #user: string

  /** @throws WaiterError 403 unless the requester is the owner or an administrator */
  constructor({ options }: ApiParts, { requester, owner }: { requester: string; owner: string | undefined }) {
    this.#options = options
    this.#user = options.entitlements.nameOf(requester)
    this.#owner = owner ?? this.#user
    if (!OWNER.test(this.#owner)) throw badRequest('The query parameter owner must name a user')
    if (!isPermitted('registry-logins', roleTowards(requester, this.#owner, options.entitlements)))
      throw refusal(403, `Only ${this.#owner} and administrators may list and change these logins.`)
  }

  async list(): Promise<ListedLogins> {
    const entry = await this.#options.store.get(STORE_PREFIXES.registryLogins + this.#owner)
    return this.#show(entry && JSON.parse(entry.value))
  }

  /** Stores a login, or removes it if `login` is undefined. */
  async change(named: string | undefined, login: RegistryLogin | undefined): Promise<ListedLogins> {
    const { store, secretSealer, log } = this.#options
    const [owner, user] = [this.#owner, this.#user]
    const registry = parseRegistry(named ?? '')
    if (registry === undefined)
      throw badRequest('The registry must be a host without https:// or a path, such as ghcr.io or docker.io')
    const { text } = await updateRecord({
      store,
      key: STORE_PREFIXES.registryLogins + owner,
      update: before => {
        const stored: LoginsRecord | undefined = before && JSON.parse(before)
        if (login === undefined && !stored?.logins.some(one => one.registry === registry))
          throw refusal(404, `${owner} has no login for ${registry}.`)
        const changed = changeLogin(stored, { owner, registry, login, user, nowMs: Date.now() }, secretSealer)
        if (!changed.ok) throw badRequest(changed.error)
        return changed.value.logins.length === 0 ? undefined : JSON.stringify(changed.value)
      },
      attemptsMax: CONFLICTS_MAX,
      busy: () => refusal(409, `The logins of ${owner} are being changed by other calls. Try again.`),
    })
    log.info({ owner, registry, user }, login === undefined ? 'removed a registry login' : 'stored a registry login')
    return this.#show(text && JSON.parse(text))
  }

  #show(record: LoginsRecord | undefined): ListedLogins {
    const logins = (record?.logins ?? []).map(login => ({
      registry: login.registry,
      username: login.username,
      'last-update-time': new Date(login['last-update-time']).toISOString(),
      'last-update-user': login['last-update-user'],
      readable: openLogin(this.#owner, login, this.#options.secretSealer) !== undefined,
    }))
    return { owner: this.#owner, logins }
  }
}

function refusal(status: number, message: string): WaiterError {
  return new WaiterError(message, { code: 'WTR_LOGIN_REFUSED', status })
}
