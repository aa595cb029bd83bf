/** Browsers resolve every name with this suffix to the local machine. */
export const LOCAL_SUFFIX = '.localhost'

/** Returns the token names that a host name may refer to: `shop.localhost` gives `shop.localhost`, then `shop`. */
export function hostReadings(host: string): readonly string[] {
  const name = withoutFinalDots(host)
  const isLocal = name.toLowerCase().endsWith(LOCAL_SUFFIX)
  return isLocal ? [name, name.slice(0, -LOCAL_SUFFIX.length)] : [name]
}

/** Normalizes a name for host comparison: lower case, without a trailing dot. */
export function foldHost(name: string): string {
  return withoutFinalDots(name).toLowerCase()
}

/**
 * Returns the key shared by all token names that one host may refer to. Tokens with different keys never share a host.
 *
 * @example hostKey('Shop.localhost.') // 'shop'
 */
export function hostKey(name: string): string {
  let key = foldHost(name)
  while (key.endsWith(LOCAL_SUFFIX)) key = withoutFinalDots(key.slice(0, -LOCAL_SUFFIX.length))
  return key
}

export function withoutFinalDots(name: string): string {
  let end = name.length
  while (name[end - 1] === '.') end -= 1
  return name.slice(0, end)
}

/** Removes the port from a host and keeps its case. */
export function withoutPort(authority: string): string {
  return authority.trim().replace(/:\d*$/, '')
}
