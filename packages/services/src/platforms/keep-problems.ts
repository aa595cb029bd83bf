import { KEPT_HOME } from '../keys/checks/kept-paths.ts'
import type { ServiceDescription } from '../model/description.ts'
import type { PlatformKind } from '../model/platform-kinds.ts'

/** Returns a sentence for each reason why the token's `keep` cannot work. */
export function findKeepProblems(
  { keep = [], image, env, ...others }: ServiceDescription,
  kind: PlatformKind = 'process',
): readonly string[] {
  if (keep.length === 0) return []
  // A pod has its release beside the files of its image.
  const mayBeRelative = image === undefined || (kind === 'kubernetes' && others.release !== undefined)
  const misfit = keep.find(path => (path.startsWith('/') ? image === undefined : !mayBeRelative))
  const why =
    image === undefined
      ? 'a process can keep only HOME and paths beside its code'
      : 'an image needs the whole path of a directory, such as /data'
  return [
    ...(others['data-directory'] === true ? [] : ['keep needs data-directory: true, because the files live there.']),
    ...(misfit === undefined ? [] : [`keep cannot have ${misfit}, because ${why}.`]),
    ...(keep.includes(KEPT_HOME) && env?.['HOME'] !== undefined ? ['keep has HOME, so env cannot set HOME.'] : []),
  ]
}
