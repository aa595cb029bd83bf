/**
 * What a configuration is checked with, apart from the router itself: the launcher reads configurations, and need not load
 * what serves requests.
 */
export { findAddressProblem, findEndpointProblem } from '@waiter/auth'
export { DEFAULT_MESSAGES, MESSAGE_KEYS } from './errors/messages.ts'
export { SUPPORT_FIELDS } from './errors/support-info.ts'
