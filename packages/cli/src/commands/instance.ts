import { MS_PER_SECOND, printable } from '@waiter/base'
import type { CommandContext } from '../context.ts'
import { EXIT } from '../errors.ts'
import { textOf } from '../http/waiter-api.ts'
import { chooseInstance } from './choose-instance.ts'

export interface SignalOptions {
  readonly serviceId?: boolean
  readonly instanceId?: boolean
  readonly ask?: boolean
  readonly force?: boolean
  readonly timeout?: number
}

/** `waiter instance expire|kill`: replaces or stops one instance. */
export async function signalInstance(
  context: CommandContext,
  kind: 'expire' | 'kill',
  name: string,
  options: SignalOptions,
): Promise<number> {
  const { api, serviceId, instance } = await chooseInstance(context, name, {
    isServiceId: options.serviceId === true,
    isInstanceId: options.instanceId === true,
    states: ['active'],
    mode: options.ask || context.isOriginal || context.io.isInteractive ? 'ask' : 'primary',
  })
  const { isDone, message } = await api.signalInstance({
    serviceId,
    instanceId: textOf(instance, 'id'),
    kind,
    isForced: options.force === true,
    timeoutMs: options.timeout === undefined ? undefined : options.timeout * MS_PER_SECOND,
  })
  if (isDone) context.io.out(printable(`Successfully signalled an instance in ${api.cluster.name}: ${message}`))
  else context.io.err(`waiter: ${message}`)
  return isDone ? EXIT.ok : EXIT.failed
}
