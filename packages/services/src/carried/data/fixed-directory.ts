import { KEPT_HOME } from '../../keys/checks/kept-paths.ts'

type Keys = { readonly [key in 'fixed-directory' | 'keep' | 'single-instance' | 'release' | 'image']?: unknown }

export function usesFixedDirectory(keys: Keys): boolean {
  return keys['fixed-directory'] === true && admitsFixedDirectory(keys)
}

/** Returns true if `fixed-directory` has an effect beside these keys. They need not have been validated. */
export function admitsFixedDirectory({ keep, release, image, 'single-instance': isSingle }: Keys): boolean {
  const keepsBesideCode = Array.isArray(keep) && keep.some(path => path !== KEPT_HOME)
  return keepsBesideCode && isSingle === true && release !== undefined && image === undefined
}
