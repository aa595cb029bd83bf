// Reading a file with an almost right name would change what a folder deploys, so the user is only told.
import { APP_FILES } from '../../documents/app-file.ts'

const NAMES = [
  ...APP_FILES,
  ...['Procfile', 'Dockerfile', 'Containerfile', '.waiterignore', '.dockerignore'],
  ...['package.json', '.nvmrc', '.node-version', 'go.mod', 'Cargo.toml'],
  ...['requirements.txt', 'pyproject.toml', 'Pipfile', 'uv.toml', '.python-version', 'runtime.txt'],
  ...['uv.lock', 'poetry.lock', 'pdm.lock', 'pdm.toml', 'Pipfile.lock'],
]

/**
 * @param entries the names at the top of the folder
 * @param used the files that were found nevertheless, as on a disk that ignores case
 */
export function listNearMisses(entries: readonly string[], used: readonly (string | undefined)[]): readonly string[] {
  return entries.flatMap(entry => {
    const meant = NAMES.find(name => [name, `${name}.txt`].some(one => one.toLowerCase() === entry.toLowerCase()))
    if (meant === undefined || entries.includes(meant)) return []
    const effect = used.includes(meant) ? 'is read only on a disk that ignores letter case' : 'is not read'
    return [`${entry} ${effect}. To use it, rename it to ${meant}.`]
  })
}
