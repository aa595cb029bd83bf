// The files that each release has in `public`, where the application writes too.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'

export const PUBLIC = 'public'
/** The application may change the one, and delete the other. */
export const [THEME, SETUP] = ['public/theme', 'public/setup']

/** Each release changes some files, adds one in a new directory, and removes that of the release before. */
export function listShipped(code: string): Readonly<Record<string, string>> {
  const changed = ['public/first', 'public/logo', 'public/zeta', THEME, SETUP, `public/of-${code}/file`]
  return { ...Object.fromEntries(changed.map(path => [path, `c${code}`])), 'public/same': 'same' }
}

/** Lists the files of all releases so far. */
export function listEverShipped(codes: number): readonly string[] {
  return [...new Set(Array.from({ length: codes }, (_, index) => Object.keys(listShipped(`${index + 1}`))).flat())]
}

/** Makes the host's next update of `public` wait when it has changed some files and not others. */
export async function holdUpdate(workingDirectory: string): Promise<{ isHeld: Promise<unknown>; end(): void }> {
  const files = ['zeta', 'logo'].map(name => join(workingDirectory, PUBLIC, name))
  const child = spawn('perl', [join(import.meta.dirname, 'hold.pl'), ...files], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  await Promise.race([once(child.stdout, 'data'), once(child, 'exit')])
  return { isHeld: once(child.stdout, 'data'), end: () => void child.kill('SIGKILL') }
}
