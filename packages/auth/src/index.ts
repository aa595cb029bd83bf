/**
 * Finds out who sent a request. Start with `create-authentication.ts`. What a user may do is decided in `@waiter/services`.
 *
 * - `open-id/`: logins through an identity provider. `web-token/`: verifies JSON web tokens.
 * - `client/`: the client's address, scheme and identity. `http/`: Waiter's cookies and header values.
 */
export type { ApiKey, KeySource } from './api-keys.ts'
export type { Authentication } from './authenticator.ts'
export type { AuthenticatorSpec } from './authenticator-spec.ts'
export { createAddressTest, findAddressProblem } from './client/address-list.ts'
export { type ClientFacts, createClientFacts } from './client/client-facts.ts'
export type { Identity } from './client/identity.ts'
export { type AuthenticationSettings, createAuthentication } from './create-authentication.ts'
export { type HeaderPair, toHeaderValue } from './http/header-value.ts'
export { OWN_COOKIES, STARTING_COOKIE, withoutOwnCookies } from './http/own-cookies.ts'
export { encodeTarget, localPath, targetOf } from './http/own-targets.ts'
export { isReplayable } from './http/replayable.ts'
export { schemeOf } from './http/scheme.ts'
export type { IdentityProviderSettings } from './identity-provider.ts'
export { RequestAuthentication } from './request-authentication.ts'
export type { RequestError } from './request-error.ts'
export { createSealedBox, type SealedBox } from './sealed-box.ts'
export { createStoreSealer } from './store-sealer.ts'
export { findEndpointProblem } from './web-token/find-endpoint-problem.ts'
