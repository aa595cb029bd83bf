/** Container images on Waiter's own hosts: their names, the logins of registries, and the reports of pulls. */
export { type ImageReference, parseImageReference, parseRegistry } from './image-reference.ts'
export { describePulls, type PullNews, type PullReport } from './pull-reports.ts'
export {
  changeLogin,
  type LoginsRecord,
  openLogin,
  PASSWORD_BYTES_MAX,
  type RegistryLogin,
  renewLogins,
} from './registry-logins.ts'
