import { SECRETS_REVISION_FIELD, secretsRefOf } from '@waiter/services'
import type { SimInstance } from './sim-instance.ts'
import type { TokenWorld } from './token-world.ts'

/** The rule T14 of README.md. Knows which instances must end because of something that an operator has done. */
export class WantedChanges {
  readonly #world: TokenWorld

  constructor(world: TokenWorld) {
    this.#world = world
  }

  /** Describes a change that has not ended. */
  findOpen(): string | undefined {
    for (const instance of this.#world.instances.values()) {
      const change = this.#findChange(instance)
      if (change !== undefined) return `${instance} still runs, although ${change}`
    }
    return undefined
  }

  /** Whether an instance has old secrets, or a user has asked to replace it. */
  mayBeExpired(instance: SimInstance): boolean {
    return instance.restartedInTerm !== undefined || this.#hasOldSecrets(instance)
  }

  #findChange(instance: SimInstance): string | undefined {
    const { checks, newest } = this.#world
    const { program } = instance
    const record = checks.tokens.find(program.token)?.record
    if (record === undefined) return 'its token was deleted'
    if (this.#hasOldSecrets(instance)) return 'its secrets have changed'
    // After a change of the leader, the user has to repeat these commands.
    if (instance.restartedInTerm === newest?.term) return 'it was restarted'
    if (instance.killedInTerm === newest?.term) return 'it was killed'
    const latest = { token: program.token, version: String(record.version) }
    const isSoleVersion = record.cmd?.endsWith(' good') && record['traffic-split'] === undefined
    if (!isSoleVersion || record.maintenance !== undefined || checks.tokens.wasWithdrawn(latest)) return undefined
    return program.version === latest.version ? undefined : `${latest.version} has replaced it`
  }

  #hasOldSecrets({ definition, record }: SimInstance): boolean {
    const ref = secretsRefOf(definition.core)
    return ref !== undefined && this.#world.checks.tokens.revisionOf(ref) !== record.extra[SECRETS_REVISION_FIELD]
  }
}
