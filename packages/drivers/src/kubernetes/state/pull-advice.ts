/** Matches what container runtimes report when a registry does not answer, or is out of order. */
const NETWORK =
  /dial tcp|no such host|i\/o timeout|deadline exceeded|connection re(fused|set)|proxyconnect|TLS handshake|x509:|HTTP response to HTTPS|: (unexpected )?EOF|\b50[0234] [A-Z]/
const RATE_LIMIT = /toomanyrequests|429 Too Many|QPS exceeded/

/** Returns advice on a failed pull whose cause is not the image's name or tag. Returns undefined for any other. */
export function adviseOnPull(message: string): string | undefined {
  if (RATE_LIMIT.test(message)) return 'Too many images were pulled. Try again later, or use a mirror of the registry.'
  if (NETWORK.test(message))
    return "The node cannot reach the registry. Check the registry's address and certificate, and the node's network."
  if (message.includes('@sha256:'))
    return 'A version keeps the digest that it first ran. If the registry no longer has it, change version to run what the tag names now. A private registry needs imagePullSecrets in pod-template.'
  return undefined
}
