// The tools of a build do not read a file with an almost right name either, so the user is told to rename it.
import { APP_FILES } from '../../documents/app-file.ts'

const NAMES = [
  ...APP_FILES,
  ...['Procfile', 'Dockerfile', 'Containerfile', '.waiterignore', '.dockerignore'],
  ...['package.json', '.nvmrc', '.node-version', 'go.mod', 'Cargo.toml'],
  ...['requirements.txt', 'pyproject.toml', 'Pipfile', 'uv.toml', '.python-version', 'runtime.txt'],
  ...['uv.lock', 'poetry.lock', 'pdm.lock', 'pdm.toml', 'Pipfile.lock', 'setup.py'],
  ...['package-lock.json', 'pnpm-lock.yaml', 'pnpm-workspace.yaml', 'yarn.lock', 'mkdocs.yml'],
]

/**
 * @param entries the names at the top of the folder
 * @param used the files that were found nevertheless, as on a disk that ignores case
 */
export function listNearMisses(entries: readonly string[], used: readonly (string | undefined)[]): readonly string[] {
  return entries.flatMap(entry => {
    const meant =
      NAMES.find(name => [name, `${name}.txt`].some(one => one.toLowerCase() === entry.toLowerCase())) ??
      correctScript(entry)
    if (meant === undefined || entries.includes(meant)) return []
    const effect = used.includes(meant) ? 'is read only on a disk that ignores letter case' : 'is not read'
    return [`${entry} ${effect}. To use it, rename it to ${meant}.`]
  })
}

/** Python imports only files that end with `.py`, in lower case. */
function correctScript(entry: string): string | undefined {
  const stem = /^(\w+)\.py(?:\.txt)?$/i.exec(entry)?.[1]
  return stem && `${stem.replace(/^manage$/i, 'manage')}.py`
}
