import type { Identity } from '@waiter/auth'
import type { RequestHead } from '@waiter/proxy'
import {
  type LinkClaim,
  type LinkLookup,
  readTarget,
  refuseCallee,
  refuseCaller,
  subjectOfServices,
  type WaiterHeaders,
} from '@waiter/services'
import type { TokenReplica } from '../tokens/token-replica.ts'
import { type DescriptorCache, type Requester, Selection } from '../versions/descriptor-cache.ts'

export interface LinkGateOptions extends Omit<LinkLookup, 'findLive'> {
  readonly tokens: Pick<TokenReplica, 'find'>
  readonly renderHeader: (name: string, value: string) => string
}

/** The parts of a link that all its calls share. */
interface KnownLink {
  /** The callee and the request log get this. It names no user. */
  readonly identity: Identity
  /** The callee's access rules are checked against this. */
  readonly requester: Requester
  readonly headers: WaiterHeaders
  /** The tokens on which the verdict depends, and the writes at which it was made. */
  readonly names: readonly string[]
  versions: readonly (number | undefined)[]
  refusal: Selection | undefined
}

/** Checks each call through a link against the present tokens. Nothing in the request chooses the callee. */
export class LinkGate {
  readonly #options: LinkGateOptions
  readonly #known = new WeakMap<LinkClaim, KnownLink>()

  constructor(options: LinkGateOptions) {
    this.#options = options
  }

  find(claim: LinkClaim): Pick<KnownLink, 'identity' | 'names' | 'requester'> {
    return this.#open(claim)
  }

  select(claim: LinkClaim, head: RequestHead, descriptors: Pick<DescriptorCache, 'select'>): Selection {
    const link = this.#open(claim)
    const { tokens } = this.#options
    if (link.versions.length === 0 || link.names.some((name, at) => tokens.find(name)?.version !== link.versions[at])) {
      link.versions = link.names.map(name => tokens.find(name)?.version)
      link.refusal = this.#judge(claim)
    }
    return link.refusal ?? descriptors.select(head, link.headers)
  }

  #judge(claim: LinkClaim): Selection | undefined {
    const findLive = (name: string) => {
      const known = this.#options.tokens.find(name)
      return known?.isDeleted ? undefined : known?.record
    }
    const lookup = { ...this.#options, findLive }
    const reason = refuseCaller(claim, lookup) ?? refuseCallee(claim.target, claim.owner, lookup)
    if (reason === undefined) return undefined
    const message = `The link from ${claim.caller} to ${claim.target} is refused, because ${reason}`
    // This kind makes the router read the tokens from the store, in case its copies are behind.
    const kind = 'token-not-found'
    return Selection.refusing({ kind, status: 403, message, errorClass: 'waiter.ServiceForbidden', details: {} })
  }

  #open(claim: LinkClaim): KnownLink {
    const known = this.#known.get(claim)
    if (known !== undefined) return known
    const { caller, owner, target } = claim
    // A principal of a login has no space.
    const principal = `service ${caller}`
    const requestLines = this.#options.renderHeader('x-waiter-caller', caller)
    const link: KnownLink = {
      identity: { principal, user: principal, method: 'link', requestLines },
      requester: { principal: subjectOfServices(owner) },
      headers: new Map([['token', target]]),
      names: [...new Set([caller, readTarget(target).callee, target])],
      versions: [],
      refusal: undefined,
    }
    this.#known.set(claim, link)
    return link
  }
}
