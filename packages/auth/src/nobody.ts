import { type Authenticator, unauthorized } from './authenticator.ts'

/** Refuses every request. Users authenticate by web tokens or a login at an identity provider instead. */
export const NOBODY: Authenticator = {
  onlyPrincipal: null,
  privateHeaders: [],
  holdsCredential: () => false,
  authenticate: () => unauthorized(),
}
