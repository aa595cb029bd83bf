import { schedulerError } from '@waiter/schedulers'
import { type EffectiveDescription, findLanguage, type PodBuildOrder } from '@waiter/services'
import { NEEDS_IMAGE } from './refusal.ts'
import type { PodReleaseSource } from './release-fields.ts'

/** Replaces `{python}` in the name of an image if the project names no version. */
const DEFAULT_PYTHON = '3.13'

export interface ImageOptions {
  /** The image for services that name none. If undefined, such services are rejected. */
  readonly defaultImage: string | undefined
  /** If absent, services with a release are rejected. */
  readonly releases?: PodReleaseSource | undefined
}

/**
 * Returns the image of a service's own container. A release without one runs where it was built, or else in the image
 * of its command's language. A static site needs Node, whatever has built it.
 *
 * @throws WaiterError `WTR_UNSUPPORTED_SERVICE` if there is none
 */
export function chooseImage(
  { image, release, cmd }: Pick<EffectiveDescription, 'image' | 'release' | 'cmd'>,
  { defaultImage, releases }: ImageOptions,
): string {
  const named = image ?? defaultImage
  if (named !== undefined) return named
  if (release === undefined || releases === undefined) throw schedulerError('WTR_UNSUPPORTED_SERVICE', NEEDS_IMAGE)
  const language = findLanguage(cmd)
  const built = language === 'node' ? undefined : releases.findRecord(release)?.build?.podImage
  const version = /\bpython(3\.\d+)\b/.exec(cmd)?.[1] ?? DEFAULT_PYTHON
  return built ?? (language && releases.languageImages?.[language])?.replace('{python}', version) ?? releases.image
}

export function chooseBuildImage({ definition, source, command }: PodBuildOrder, options: ImageOptions): string {
  const { image, cmd } = definition.effective
  return chooseImage({ ...(image && { image }), release: source, cmd: `${command}\n${cmd}` }, options)
}
