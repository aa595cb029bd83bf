/** This module describes how Linux, macOS and Windows differ. Other code checks a property, and not the system's name. */
import { quoteWord } from '../quote-word.ts'

type Environment = Readonly<Record<string, string | undefined>>

export interface System {
  /** The name for messages. */
  readonly name: string
  /** Whether Waiter itself runs here, and with it instances. The command runs everywhere. */
  readonly canHost: boolean
  /** The character between the names in a path. */
  readonly separator: '/' | '\\'
  /** Whether files have the permission bits of Unix. Otherwise Node invents a mode that lets everybody read, and nobody run. */
  readonly hasFileModes: boolean
  /** Whether a name with an accent finds its file in both of Unicode's forms, so that the disk may hold the decomposed one. */
  readonly decomposesNames: boolean
  /** Whether a rename can replace a file that is open. */
  readonly replacesOpenFiles: boolean
  readonly syncsDirectories: boolean
  /** Whether there are `sh` and `stty`, and the user's shell understands `< FILE` and passes `--` on. */
  readonly hasUnixShell: boolean
  /** The variable that names the directory for temporary files. */
  readonly temporaryVariable: string
  /** The variables from which Git takes the home directory. The first that is set counts. */
  readonly homeVariables: readonly string[]
  /** A directory for the settings of all users, to which only administrators can write. */
  readonly settingsDirectory: string | undefined
  /** The variables that the command sets in its own process. */
  readonly ownVariables: Readonly<Record<string, string>>
  /** Quotes a local path for a command that the user may paste. */
  quotePath(path: string): string
  /** Returns the program and the arguments that show a URL. No shell interprets the URL. */
  describeBrowser(url: string, environment: Environment): readonly [string, ...string[]]
}

function describeUnix(name: string, opener: string): System {
  return {
    name,
    canHost: false,
    separator: '/',
    hasFileModes: true,
    decomposesNames: false,
    replacesOpenFiles: true,
    syncsDirectories: true,
    hasUnixShell: true,
    temporaryVariable: 'TMPDIR',
    homeVariables: ['HOME'],
    settingsDirectory: '/etc',
    ownVariables: {},
    quotePath: quoteWord,
    // `BROWSER` may have flags, so a shell reads it.
    describeBrowser: (url, { BROWSER }) => ['/bin/sh', '-c', `${BROWSER || opener} "$1"`, 'sh', url],
  }
}

const WINDOWS: System = {
  name: 'Windows',
  canHost: false,
  separator: '\\',
  hasFileModes: false,
  decomposesNames: false,
  replacesOpenFiles: false,
  syncsDirectories: false,
  hasUnixShell: false,
  temporaryVariable: 'TEMP',
  homeVariables: ['HOME', 'USERPROFILE'],
  // Any user may create `C:\etc`, or a folder in `ProgramData`, and could then choose where the others' keys are sent.
  settingsDirectory: undefined,
  // Otherwise a `git.exe` in the deployed folder would run instead of Git.
  ownVariables: { NoDefaultCurrentDirectoryInExePath: '1' },
  // Both cmd and PowerShell understand double quotes, and no name on Windows can contain one.
  quotePath: path => (/^[\w./\\:+-]+$/.test(path) ? path : `"${path}"`),
  describeBrowser: (url, { BROWSER }) => (BROWSER ? [BROWSER, url] : ['rundll32', 'url.dll,FileProtocolHandler', url]),
}

export function describeSystem(platform: NodeJS.Platform): System {
  if (platform === 'win32') return WINDOWS
  if (platform === 'darwin') return { ...describeUnix('macOS', 'open'), decomposesNames: true }
  if (platform === 'linux') return { ...describeUnix('Linux', 'xdg-open'), canHost: true }
  return describeUnix(platform, 'xdg-open')
}

export const THIS_SYSTEM: System = describeSystem(process.platform)
