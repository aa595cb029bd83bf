const DEFAULT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
/**
 * Matches the variables that instances inherit from Waiter's environment: PATH, locale and time zone. Any other
 * variable could hold a secret.
 */
const PASSED_ON = /^(?:PATH|LANG|LC_[A-Z]+|TZ)$/

/** The variables that instances inherit from the shell that started Waiter: only PATH, locale and time zone. */
export function selectStarterEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
): Readonly<Record<string, string>> {
  const passed = Object.entries(environment).filter(([name, value]) => value !== undefined && PASSED_ON.test(name))
  const selected = Object.fromEntries(passed)
  return { ...selected, PATH: removeNpmFolders(selected['PATH'] ?? '') || DEFAULT_PATH }
}

/**
 * Restores the PATH that npm was started with. `npm start` and `npx` prepend the `node_modules/.bin` of the project and
 * of every parent directory, then `node-gyp-bin`, so services would find Waiter's Node before the system's.
 *
 * @example removeNpmFolders('/w/node_modules/.bin:/node_modules/.bin:/npm/node-gyp-bin:/usr/bin') // '/usr/bin'
 */
export function removeNpmFolders(path: string): string {
  const folders = path.split(':')
  let end = 0
  for (const [index, folder] of folders.entries()) {
    if (folder.endsWith('/node-gyp-bin')) end = index + 1
    else if (!folder.endsWith('/node_modules/.bin')) break
  }
  return folders.slice(end).join(':')
}
