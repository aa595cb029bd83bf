/** The part that only the leader loads: the keeper of the certificates, and its clients of the authority and the DNS. */
export { AcmeClient } from '../client/acme-client.ts'
export { createTransport } from '../client/transport.ts'
export { createDns } from '../dns/dns.ts'
export { CertificateKeeper } from './certificate-keeper.ts'
