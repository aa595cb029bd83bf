import type { Logger } from '@waiter/base'
import { hostKey } from '@waiter/services'
import type { TokenReplica } from './token-replica.ts'

/** How many hosts are logged. `/state/host-names` shows the rest. */
const LOGGED_MAX = 100

/** Logs a warning, once per host, if it matches tokens of several owners. Call it after all tokens are loaded. */
export function logNameCollisions(tokens: TokenReplica, log: Logger): void {
  const logged = new Set<string>()
  const tell = (host: string): void => {
    const collision = logged.size < LOGGED_MAX && !logged.has(host) ? tokens.findNameCollision(host) : undefined
    if (collision === undefined) return
    logged.add(host)
    log.warn(
      { host, tokens: collision.slice(0, LOGGED_MAX) },
      'tokens of several owners match one host name, such as Shop and shop; keep one token and delete the others',
    )
  }
  for (const [host] of tokens.nameCollisions()) tell(host)
  tokens.onChange(name => tell(hostKey(name)))
}
