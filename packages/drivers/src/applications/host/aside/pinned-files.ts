// What a pinned service writes beside its code is not its token's data. A build may depend on its path, so such a service
// cannot get a copy of its release. Instead, the label of a release says when only pinned services have written there.
import type { ReleaseDirectories } from '../releases/release-directories.ts'
import { arrivalOf } from '../releases/release-markers.ts'
import { isData, survey } from './survey.ts'

/** Returns true if an application may have written data in a release directory. */
export async function hasWrittenData(directories: ReleaseDirectories, name: string): Promise<boolean> {
  const [path, marker, origin] = [directories.pathOf(name), directories.findMarker(name), directories.originOf(name)]
  if (marker === undefined || origin.own === undefined) return true
  // The files of a release step are stored, so they are a part of the release.
  const own = { ...origin.own, toMs: arrivalOf(marker) }
  const found = await survey(path, { ...directories.aside.findLabel(path), ...origin, own }, { skipsTools: true })
  return !found.isComplete || found.written.some(isData)
}

export function isLeftToPinned(directories: ReleaseDirectories, name: string): boolean {
  return directories.aside.findLabel(directories.pathOf(name))?.isPinned === true
}

/** A directory without a label stays as it is, because nobody knows who has written there. */
export function setLeftToPinned(directories: ReleaseDirectories, name: string, isPinned: boolean): void {
  const label = directories.aside.findLabel(directories.pathOf(name))
  if (label !== undefined) directories.aside.label(label.directory, { ...label, isPinned: isPinned || undefined })
}

/**
 * Takes a directory back for the token's own services.
 *
 * @returns false if it has a pinned service's data, so that the caller must set it aside
 */
export async function takeFromPinned(directories: ReleaseDirectories, name: string): Promise<boolean> {
  if (!isLeftToPinned(directories, name)) return true
  if (await hasWrittenData(directories, name)) return false
  setLeftToPinned(directories, name, false)
  return true
}
