import type { EffectiveDescription } from '@waiter/services'

export interface PlatformChoices {
  /** The platforms, in configuration order. */
  readonly platforms: readonly { readonly name: string; readonly runsImages: boolean }[]
  readonly defaultPlatform?: string | undefined
  readonly imagePlatform?: string | undefined
}

/**
 * Returns the platform on which a service starts. An unknown `scheduler` value is ignored, because earlier releases
 * accepted any value.
 */
export function choosePlatform(
  { scheduler, image }: Pick<EffectiveDescription, 'scheduler' | 'image'>,
  { platforms, defaultPlatform, imagePlatform }: PlatformChoices,
): string | undefined {
  const named = (wanted: string | undefined) => platforms.find(({ name }) => name === wanted)
  const fallback = named(defaultPlatform) ?? platforms[0]
  const forImages = named(imagePlatform) ?? [fallback, ...platforms].find(platform => platform?.runsImages)
  return (named(scheduler) ?? (image === undefined ? undefined : forImages) ?? fallback)?.name
}
