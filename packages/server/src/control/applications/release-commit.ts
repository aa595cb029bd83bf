// Tells instances and tasks the Git commit of their release. Only the token has it, so that it makes no new version.
import type { StartStep } from '@waiter/drivers/process'
import {
  CONFIG_TOKEN_VARIABLE,
  commitOf,
  commitVariables,
  type ServiceDefinition,
  STORE_PREFIXES,
  type TokenRecord,
  writesOf,
} from '@waiter/services'
import { readConfirmed, type StoreWithCopy } from './read-confirmed.ts'

type Variables = Readonly<Record<string, string>>

export function createCommitStep(records: StoreWithCopy): StartStep {
  return {
    appliesTo: ({ effective }) => effective.release !== undefined,
    prepare: async ({ definition }) => ({
      // The first start of a version may come before this node's copy of the store has the write.
      environment:
        peekCommitVariables(records, definition) ??
        findVariables((await readConfirmed(records, keyOf(definition))).text, definition) ??
        {},
    }),
  }
}

/** Returns undefined if this node knows no write of the token with the service's release. */
export function peekCommitVariables(
  copy: Pick<StoreWithCopy, 'peek'>,
  definition: ServiceDefinition,
): Variables | undefined {
  return findVariables(copy.peek(keyOf(definition)), definition)
}

function keyOf({ core }: ServiceDefinition): string {
  return STORE_PREFIXES.tokens + (core.env?.[CONFIG_TOKEN_VARIABLE] ?? '')
}

function findVariables(token: string | undefined, { effective }: ServiceDefinition): Variables | undefined {
  if (token === undefined || effective.release === undefined) return undefined
  const write = writesOf(JSON.parse(token) as TokenRecord).find(({ release }) => release === effective.release)
  return write && commitVariables(commitOf(write)?.id)
}
