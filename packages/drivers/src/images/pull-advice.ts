/** Matches what container runtimes report when a registry does not answer, or is out of order. */
const NETWORK =
  /dial tcp|no such host|i\/o timeout|deadline exceeded|connection re(fused|set)|proxyconnect|TLS handshake|x509:|HTTP response to HTTPS|: (unexpected )?EOF|\b50[0234] [A-Z]/
const RATE_LIMIT = /toomanyrequests|429 Too Many|QPS exceeded/

/** Returns advice if a pull has failed because the registry is unreachable or overloaded, and otherwise undefined. */
export function adviseOnRegistry(message: string, machine: 'node' | 'host'): string | undefined {
  if (RATE_LIMIT.test(message)) return 'Too many images were pulled. Try again later, or use a mirror of the registry.'
  if (!NETWORK.test(message)) return undefined
  return `The ${machine} cannot reach the registry. Check the registry's address and certificate, and the ${machine}'s network.`
}
