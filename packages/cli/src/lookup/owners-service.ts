export interface AsMeOptions {
  /** True if a token without `run-as-user` may run under an administrator's own account. */
  readonly asMe?: boolean | undefined
}

export function describeOwnersService(token: string, user: string): string {
  return `${token} names no run-as-user, so this is the service of ${user}. --as-me runs it under your own account.`
}
