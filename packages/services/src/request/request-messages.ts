/**
 * The default texts of request errors that an administrator may override, by key. An error begins with its text, which
 * the router replaces, so take the text from here instead of repeating it.
 */
export const REQUEST_MESSAGES = {
  'backend-connect-error': 'Request failed to connect to service backend',
  'backend-request-failed': 'Request to service backend failed',
  'backend-request-timed-out': 'Request to service backend timed out',
  'cannot-identify-service': 'Unable to identify service using waiter headers/token',
  'invalid-service-description': 'Service description using waiter headers/token improperly configured',
  'not-found': 'Not found',
} as const
