/**
 * Gets certificates from an ACME authority (RFC 8555). Waiter loads this package only if the section `acme` is set.
 *
 * - `decide/`: the stored records, and the pure decisions: which names, when to order, and what users are told.
 * - `client/`: the protocol, and the certificate requests.
 * - `dns/`: look-ups, and the operator's command for DNS-01.
 * - `leader/`: orders and renews. It is exported as `@waiter/acme/leader`.
 * - `router/`: serves the stored certificates and challenges.
 */
export type { NameRules } from './decide/wanted-names.ts'
export { ServedCertificates } from './router/served-certificates.ts'
