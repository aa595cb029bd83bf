import type { Logger } from '@waiter/base'
import { watchEarlierRelays } from '@waiter/drivers/process'
import { usesOwnHosts } from '../config/platforms.ts'
import { routersDirectoryOf } from '../host.ts'
import type { ControlStart } from '../process/messages.ts'
import { keepRouterList } from '../router-list.ts'

/** A relay waits three times as long for a router. */
const ASK_MS = 5_000

/** Watches the relays of this host's links. If the host has no routers, it also tells them where those of others are. */
export function keepRelays(
  { schedulerDirectory, settings, httpBind, nodeId, host }: ControlStart,
  askRouters: () => Promise<readonly { readonly httpUrl: string }[]>,
  signal: AbortSignal,
  log: Logger,
): void {
  const directory = routersDirectoryOf(schedulerDirectory)
  watchEarlierRelays(directory, signal)
  if (httpBind === undefined || !usesOwnHosts(settings)) return
  let urls: readonly string[] = []
  const listUrls = () => urls
  const onRouters = keepRouterList({ directory, nodeId, advertise: host.advertise, ownUrl: '', listUrls, log })
  const ask = async (): Promise<void> => {
    if (signal.aborted) return
    // Without an answer, the last list stays.
    urls = (await askRouters().catch(() => [])).map(({ httpUrl }) => httpUrl)
    onRouters()
    setTimeout(ask, ASK_MS).unref()
  }
  void ask()
}
