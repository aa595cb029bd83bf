import { readFile, stat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import type { Exchange, ProxyServerOptions } from '@waiter/proxy'

/** A challenge token is base64url (RFC 8555, section 8.3), so it cannot be used for path traversal. */
const CHALLENGE_PATH = /^\/\.well-known\/acme-challenge\/[\w-]{1,200}$/
/** The size limit of a challenge response. A real one has about 90 bytes. */
export const ANSWER_BYTES_MAX = 1_024

/**
 * Serves HTTP-01 challenges for every host: those of Waiter's own orders, and the files that an ACME client puts below
 * `webroot`. The request for an unknown challenge is routed normally, because a service may have its own ACME client.
 */
export function withAcmeChallenges(
  options: ProxyServerOptions,
  webroot: string | undefined,
  own?: { findAnswer(token: string): string | undefined },
): ProxyServerOptions {
  if (webroot === undefined && own === undefined) return options
  const findAnswer = async (path: string): Promise<Buffer | undefined> => {
    const text = own?.findAnswer(basename(path))
    if (text !== undefined) return Buffer.from(text)
    return webroot === undefined ? undefined : await readAnswer(join(webroot, path))
  }
  const answer = async (exchange: Exchange): Promise<void> => {
    const body = await findAnswer(exchange.head.path).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT')
        options.log.warn({ err: error }, 'could not read the response file of an ACME challenge')
      return undefined
    })
    if (exchange.isFinished) return
    if (body === undefined) options.onExchange(exchange)
    else exchange.respond({ status: 200, headers: [['content-type', 'application/octet-stream']], body })
  }
  const onExchange = (exchange: Exchange): void => {
    if (exchange.head.method !== 'GET' || !CHALLENGE_PATH.test(exchange.head.path)) options.onExchange(exchange)
    else
      answer(exchange).catch(error => {
        options.log.error({ err: error }, 'a request for an ACME challenge failed')
        exchange.abort()
      })
  }
  return { ...options, onExchange }
}

async function readAnswer(file: string): Promise<Buffer | undefined> {
  const found = await stat(file)
  return found.isFile() && found.size <= ANSWER_BYTES_MAX ? await readFile(file) : undefined
}
