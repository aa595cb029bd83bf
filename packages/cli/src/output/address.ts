import type { VersionAddress } from '@waiter/status'

/** Returns the URL of a version, or its header if no host name can lead to it. */
export function nameAddress({ urls, token }: VersionAddress): string {
  return urls[0] ?? `the header x-waiter-token: ${token}`
}
