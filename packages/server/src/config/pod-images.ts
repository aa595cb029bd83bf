import { type Language, RELEASE_IMAGE, SLIM_PYTHON_IMAGE } from '@waiter/services'

type LanguageImages = Readonly<Partial<Record<Language, string>>>

export const LANGUAGE_IMAGES: LanguageImages = {
  go: 'golang:1-trixie',
  java: 'maven:3-eclipse-temurin-21',
  php: 'php:8.4-cli-trixie',
  python: SLIM_PYTHON_IMAGE,
  ruby: 'ruby:3.4-trixie',
  rust: 'rust:1-trixie',
}

/** An administrator's own `release-image` may have any language, and its nodes may not reach Docker Hub. */
export function listLanguageImages(settings: {
  readonly 'release-image': string
  readonly 'language-images': LanguageImages
}): LanguageImages {
  return { ...(settings['release-image'] === RELEASE_IMAGE && LANGUAGE_IMAGES), ...settings['language-images'] }
}
