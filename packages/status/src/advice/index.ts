/** Derives advice from the record of a service and the settings of its token. Nothing here changes a token. */

export type { AdviceInput } from './advice-input.ts'
export { advise } from './advise.ts'
