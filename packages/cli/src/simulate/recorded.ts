import { createPrng } from '@waiter/base'
import { REQUESTS_MAX, WorkloadBuilder } from '@waiter/scaling/simulator'
import { createServicesConfig, type ServiceDescription } from '@waiter/services'
import type { CommandContext } from '../context.ts'
import { cliError } from '../errors.ts'
import { type Json, listOf, numberOf, objectOf, textOf } from '../http/waiter-api.ts'
import { parseLogTime } from '../logs/output-line.ts'
import { chooseService, findToken } from '../lookup/find.ts'
import type { Source } from './compare.ts'
import { SIMULATED_PARAMETERS } from './variants.ts'

/** Gets the demand that the leader has recorded for a token, and the token's scaling parameters. */
export async function readRecorded(
  context: CommandContext,
  token: string,
  since: string,
  seed: number,
): Promise<Source> {
  const nowMs = Date.now()
  const sinceSeconds = Math.ceil((nowMs - Date.parse(parseLogTime('--since', since, nowMs)!)) / 1_000)
  if (sinceSeconds <= 0) throw cliError('usage', '--since must be in the past')
  const { api, stored } = await findToken(context, token)
  const demand = await api.readDemand(token, sinceSeconds)
  const period = `from ${textOf(demand, 'since')} to ${textOf(demand, 'until')}`
  const intervals = listOf(demand, 'intervals')
  const requests = intervals.reduce((sum, interval) => sum + numberOf(interval, 'arrivals'), 0)
  if (requests === 0) throw cliError('notDone', `Waiter has recorded no requests for ${token} ${period}`)
  if (requests > REQUESTS_MAX)
    throw cliError(
      'notDone',
      `${token} had ${requests} requests, and the limit is ${REQUESTS_MAX}; use a shorter --since`,
    )

  const seconds = numberOf(demand, 'interval-secs')
  const builder = new WorkloadBuilder()
  const prng = createPrng(seed)
  for (const interval of intervals) {
    const arrivals = numberOf(interval, 'arrivals')
    const duration = numberOf(interval, 'busy-seconds') / arrivals
    builder.addCount(token, Date.parse(textOf(interval, 'start')) / 1_000, seconds, arrivals, () => duration, prng)
  }
  const service = chooseService(await api.listServicesOf(token, { include: 'effective-parameters' }), token)
  return {
    name: token,
    workload: builder.build(),
    assumptions: [`The record runs ${period}.`, `Requests arrive at random times within intervals of ${seconds} s.`],
    parameters: chosenParameters(stored.body, objectOf(service ?? {}, 'effective-parameters')),
    startSeconds: numberOf(demand, 'start-seconds') || undefined,
  }
}

/**
 * Returns the parameters that the token, its profile, an override or the cluster has set. Built-in defaults are left
 * out, because they depend on the policy.
 */
function chosenParameters(token: Json, effective: Json): ServiceDescription {
  const defaults: ServiceDescription = createServicesConfig().defaults
  return Object.fromEntries(
    SIMULATED_PARAMETERS.flatMap(({ name }) => {
      const value = effective[name] ?? token[name]
      return value === undefined || (value === defaults[name] && token[name] === undefined) ? [] : [[name, value]]
    }),
  )
}
