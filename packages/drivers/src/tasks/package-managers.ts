// Newer package managers install less by default. The host makes up for that before the build's command, so the command
// and with it the token's version stay as they are, whichever release of Waiter wrote them.

/** Holds lines for the build's `~/.npmrc`: what the settings of Waiter's own user allow npm to install. */
export const NPM_RULES_VARIABLE = 'WAITER_NPM_RULES'

/** How many levels below the folder a package may be, such as two for `apps/web`. */
const PACKAGE_DEPTH_MAX = 3
const NPM = /\bnp[mx]\b/
/** Matches the Yarn that `waiter deploy` fetches for a project that names no version. */
const LATEST_YARN = /@yarnpkg\/cli-dist@4(?![.\d])/

const findFiles = (name: string): string =>
  `find . -maxdepth ${PACKAGE_DEPTH_MAX + 1} -name node_modules -prune -o -type f -name ${name}`
const isSet = (pattern: string): string => `printf '%s\\n' "$settings" | grep -qE '^ *(${pattern})'`

/**
 * npm 12 skips the install scripts of dependencies, refuses dependencies from Git and from URLs, and ignores
 * `npm-shrinkwrap.json`. These steps print the commands that undo this, except where somebody has chosen otherwise.
 * A variable overrides `allowScripts` and `.npmrc` in every folder, so a choice in one folder counts for the whole build.
 */
const PRINT_NPM_11_DEFAULTS = [
  'major=$(npm -v 2>/dev/null | cut -d. -f1)',
  '[ "$major" -ge 12 ] 2>/dev/null || exit',
  `[ -z "$${NPM_RULES_VARIABLE}" ] || [ -e ~/.npmrc ] || printf '%s\\n' "$${NPM_RULES_VARIABLE}" >~/.npmrc`,
  `${findFiles('npm-shrinkwrap.json')} -exec sh -c 'cp "$1" "\${1%/*}/package-lock.json"' sh {} ';'`,
  // npm lists only the settings that somebody has made. Without --global, it would refuse some values of `devEngines`.
  'settings=$(npm config list --global --logs-max=0 --no-update-notifier) || exit',
  `settings=$(printf '%s\\n' "$settings"; ${findFiles('.npmrc')} -exec grep -h '' {} +)`,
  `${isSet('allow-git *=')} || echo export npm_config_allow_git=all`,
  `${isSet('allow-remote *=')} || echo export npm_config_allow_remote=all`,
  `${isSet('dangerously-allow-all-scripts *= *true')} && exit`,
  `chooser=$(${findFiles('package.json')} -exec grep -l '"allowScripts" *:' {} + | head -n 1 | cut -c 3-)`,
  `${isSet('(allow-scripts|dangerously-allow-all-scripts)[][ ]*=|(strict-allow|ignore)-scripts *= *true')} && chooser="a setting of npm"`,
  '[ -z "$chooser" ] || { echo "Because of $chooser, npm $major skips the install scripts that are not allowed explicitly." >&2; exit; }',
  'echo "The project has no allowScripts, so Waiter lets npm $major run the install scripts of all dependencies." >&2',
  'echo export npm_config_dangerously_allow_all_scripts=true',
]

/**
 * With `CI=true`, Yarn refuses to convert the lock file of an earlier Yarn. The conversion keeps the locked versions, and
 * also the earlier defaults for install scripts and Git.
 */
const LET_YARN_CONVERT = `grep -qs ^enableImmutableInstalls .yarnrc.yml || export YARN_ENABLE_IMMUTABLE_INSTALLS="\${YARN_ENABLE_IMMUTABLE_INSTALLS:-false}"`

/** Returns the shell commands that go before a build's command. Each is one line, so that errors name the command's own lines. */
export function listPackageManagerSteps(command: string): readonly string[] {
  // A build without Node does not pay for a start of npm.
  const guard = NPM.test(command) ? [] : [`[ -n "$(${findFiles('package.json')} -print 2>/dev/null)" ] || exit`]
  const npm = `eval "$(${[...guard, ...PRINT_NPM_11_DEFAULTS].join('; ')})"`
  return LATEST_YARN.test(command) ? [npm, LET_YARN_CONVERT] : [npm]
}
