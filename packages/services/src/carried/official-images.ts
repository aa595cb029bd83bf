// The images from Docker Hub whose content Waiter knows.
export const RELEASE_IMAGE = 'node:26.15.1-trixie-slim'
export const SLIM_PYTHON_IMAGE = 'python:3.13-slim-trixie'
export const DEFAULT_PYTHON = '3.13'
/** The Pythons that have an image on Debian trixie. A project gets the first one that fits its range. */
export const IMAGE_PYTHONS: readonly string[] = [DEFAULT_PYTHON, '3.12', '3.11', '3.10', '3.9', '3.14', '3.15']

/** Returns the variant of a slim default image that has compilers, headers and Git. Any other image stays as it is. */
export function withBuildTools(image: string, python: string = DEFAULT_PYTHON): string {
  if (image === RELEASE_IMAGE) return image.replace('-slim', '')
  if (image !== SLIM_PYTHON_IMAGE) return image
  return `python:${IMAGE_PYTHONS.includes(python) ? python : DEFAULT_PYTHON}-trixie`
}
