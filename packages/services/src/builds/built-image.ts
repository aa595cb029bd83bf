/**
 * The `image` of a token whose `release` is an image that was built from a Dockerfile. No registry can have this name,
 * because the top-level domain `invalid` is reserved.
 */
export const BUILT_IMAGE = 'waiter.invalid/built'
