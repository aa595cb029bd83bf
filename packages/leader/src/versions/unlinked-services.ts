import type { SourceToken } from '@waiter/protocol'
import { listVersions, namespaceOfUser, pinnedVersionOf, privateIdentityOf } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import { ServicesByToken } from '../services/services-by-token.ts'
import type { LeaderState } from '../state/leader-state.ts'
import type { TokenKnowledge } from './token-knowledge.ts'

type AddReference = (service: ManagedService, source: SourceToken) => void

/**
 * Links the services of Kubernetes objects to their tokens again after a loss of the store. Without that link, a service
 * would notice neither the end of its release step, nor a newer version, nor the deletion of its object.
 */
export class UnlinkedServices {
  readonly #state: LeaderState
  readonly #knowledge: TokenKnowledge
  readonly #addReference: AddReference
  readonly #waiting = new ServicesByToken()

  constructor(state: LeaderState, knowledge: TokenKnowledge, addReference: AddReference) {
    this.#state = state
    this.#knowledge = knowledge
    this.#addReference = addReference
  }

  /** Call it when the stored references have been restored. */
  collect(): void {
    for (const service of this.#state.services.values()) {
      const { sourceTokens, others } = service.references
      if (sourceTokens.length > 0 || others !== undefined || pinnedVersionOf(service.definition.core)) continue
      const identity = privateIdentityOf(service.definition.core)
      if (identity === undefined || namespaceOfUser(identity.owner) === undefined) continue
      this.#waiting.add(identity.token, service)
      void this.#knowledge.ready.then(() => this.link(identity.token))
    }
  }

  /** A service waits until its token is back, because it would otherwise count as outdated, and lose its pods. */
  link(token: string): void {
    for (const service of [...this.#waiting.of(token)]) {
      const record = this.#knowledge.findLive(token)
      if (record === undefined || record.owner !== privateIdentityOf(service.definition.core)?.owner) continue
      const context = { token, config: this.#state.options.services, requester: undefined }
      const versions = listVersions(record, this.#knowledge.findRollout(token), context)
      this.forget(service)
      // A version that the token does not know counts as replaced by its latest write.
      this.#addReference(service, { token, version: versions.find(one => one.serviceId === service.id)?.etag ?? '' })
    }
  }

  forget(service: ManagedService): void {
    const identity = privateIdentityOf(service.definition.core)
    if (identity !== undefined) this.#waiting.delete(identity.token, service)
  }
}
