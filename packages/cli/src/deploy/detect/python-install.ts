// pip takes a name from any index that has it. So a project with indexes of its own is installed by its own tool.
import { quoteWord, WaiterError } from '@waiter/base'
import type { Source } from './provider.ts'
import { findOwnIndexes, isOwnIndex, type OwnIndexes, type PythonTool } from './python-indexes.ts'
import { FETCH_LOCKED, LOCKED_CONSTRAINTS, LOCKED_FILES, listLockedFiles, withoutLogin } from './python-locked-files.ts'
import { installTools, type PythonPackages, readManifestPackages, TOOLS } from './python-packages.ts'

/** Settings that `--init` has written call this script, too. */
const SCRIPT = '.waiter/install-packages.sh'
const INDEX_OPTION = /^\s*(-i|-f|--index-url|--extra-index-url|--find-links)[ =]*(\S+)/gm
/** These make each tool fill `.venv`, and ask no questions. */
const VARIABLES: Readonly<Record<PythonTool, string>> = {
  uv: 'UV_PYTHON="$VIRTUAL_ENV/bin/python" UV_PROJECT_ENVIRONMENT="$VIRTUAL_ENV" UV_LINK_MODE=copy UV_COMPILE_BYTECODE=1',
  poetry: 'POETRY_NO_INTERACTION=1 POETRY_KEYRING_ENABLED=false',
  pdm: 'PDM_PYTHON="$VIRTUAL_ENV/bin/python" PDM_CHECK_UPDATE=false PDM_INSTALL_CACHE=false',
  pipenv: 'PIPENV_VENV_IN_PROJECT=1 PIPENV_NOSPIN=1',
}
const MIRRORS: Partial<Record<PythonTool, string>> = {
  uv: 'UV_INDEX_URL',
  pdm: 'PDM_PYPI_URL',
  pipenv: 'PIPENV_PYPI_MIRROR',
}

/** Changes how the packages are installed, if pip alone could take a public package for a private one. */
export function heedOwnIndexes(source: Source, packages: PythonPackages): PythonPackages {
  try {
    const own = findOwnIndexes(source, packages.prepare !== undefined)
    const steps = own && listSteps(source, packages, own)
    if (own === undefined || steps === undefined) return packages
    const files = { ...packages.files, ...steps.files, [SCRIPT]: `${steps.lines.join('\n')}\n` }
    if (source.build !== undefined && !source.build.includes(SCRIPT)) {
      if (/(?<!\buv )\bpip3? install\b[^&;]* -r/.test(source.build))
        source.warn(
          `The project has a package index of its own, but its build lets pip take those names from any index. Remove build from the settings, and run waiter deploy --detect.`,
        )
      return packages
    }
    if (own.lock === undefined)
      source.warn(
        `The project has a package index of its own and no lock file, so ${own.tool} chooses the packages by its settings in each build.`,
      )
    return { ...packages, prepare: `sh ${SCRIPT}`, pipArguments: '', files, ...steps.listing }
  } catch (error) {
    if (!(error instanceof WaiterError)) throw error
    source.warn(`${error.message}. So Waiter cannot tell whether the project has a package index of its own.`)
    return packages
  }
}

interface Steps {
  readonly lines: readonly string[]
  readonly files?: Readonly<Record<string, string>>
  /** The manifest, if the tool installs its packages in place of those of a requirements file. */
  readonly listing?: Pick<PythonPackages, 'source' | 'installed'>
}

function listSteps(source: Source, packages: PythonPackages, own: OwnIndexes): Steps | undefined {
  const { requirements, prepare, pipArguments } = packages
  const options = [...(requirements ?? '').matchAll(INDEX_OPTION)]
  const replacesPypi = options.some(([, option]) => option === '-i' || option === '--index-url')
  const listed = options.map(([, , url]) => url!)
  if (pipArguments === '' || (replacesPypi && listed.every(isOwnIndex))) return undefined
  const manifest = readManifestPackages(source)
  if (own.lock === undefined) return listUnlockedSteps(packages, manifest, own)
  const unlocked = [...(manifest?.names ?? [])].filter(name => !own.lockedNames.includes(name))
  if (unlocked.length > 0)
    source.warn(
      `${own.lock} lacks ${unlocked.join(', ')}. If the build fails or misses a package, run ${own.tool} lock.`,
    )
  const files = listLockedFiles(own, unlocked, listed.filter(isOwnIndex))
  const pip = `${FETCH_LOCKED} && .venv/bin/pip install ${pipArguments} -c ${LOCKED_CONSTRAINTS} && rm -r ${LOCKED_FILES}`
  // A requirements file may list other packages than the lock file, so it stays the list.
  if (requirements !== undefined) return { lines: [...installFromSoleIndex(own, listed, pipArguments), pip], files }
  const lines = [
    `locked=$(cksum ${own.lock})`,
    `${runTool(own, chooseCommand(own, prepare === undefined))} && exit`,
    // The host may reach only a mirror, or have only a folder of wheels.
    `echo "${own.tool} has not installed the packages. Trying pip, which takes private packages only as ${own.lock} has them."`,
    ...(prepare === undefined ? [] : [`${prepare} || exit`]),
    `[ "$locked" = "$(cksum ${own.lock})" ] || { echo "${own.lock} is out of date. Run ${own.tool} lock, and deploy again."; exit 1; }`,
    pip,
  ]
  return { lines, files }
}

/** If the host's pip knows only the project's one index, it can take no wrong package, and the lock file may be out of date. */
function installFromSoleIndex(own: OwnIndexes, listed: readonly string[], pipArguments: string): readonly string[] {
  const [index, ...others] = new Set([...own.declared, ...own.recorded, ...listed].map(withoutLogin))
  if (index === undefined || others.length > 0) return []
  const isSoleIndex = `[ "\${PIP_INDEX_URL%/}" = ${quoteWord(index)} ] && ! .venv/bin/pip config list | grep -qE 'extra-index-url|find-links'`
  return [`${isSoleIndex} && exec .venv/bin/pip install ${pipArguments}`]
}

function listUnlockedSteps(
  { requirements, prepare, pipArguments }: PythonPackages,
  manifest: PythonPackages | undefined,
  own: OwnIndexes,
): Steps | undefined {
  if (requirements?.includes('--hash=')) return undefined
  const isProject = manifest !== undefined && manifest.source !== 'setup.py'
  const isListEnough = prepare === undefined && own.tiedNames.length === 0
  if (own.tool === 'uv' && (!isProject || isListEnough)) return { lines: [runTool(own, `pip install ${pipArguments}`)] }
  if (!isProject || (requirements !== undefined && manifest.names.size === 0)) return undefined
  return { lines: [runTool(own, chooseCommand(own))], listing: { source: manifest.source, installed: manifest.names } }
}

function chooseCommand({ tool, lock, declared, recorded }: OwnIndexes, keepsLock = false): string {
  const verb = lock === undefined ? 'install' : 'sync'
  // uv renews a lock file that does not fit the settings, and would drop an index that only the lock file names.
  const isFrozen = keepsLock || recorded.some(url => !declared.map(withoutLogin).includes(url))
  return {
    uv: `sync --no-dev --inexact${isFrozen ? ' --frozen' : ''}`,
    poetry: 'install --only main --no-root',
    pdm: `${verb} --prod --no-self`,
    pipenv: verb,
  }[tool]
}

/** The tool gets the host's certificates and its mirror of PyPI, but no place that would compete with the project's. */
function runTool({ tool, lock, takesMirror }: OwnIndexes, command: string): string {
  const inherit = (name: string, from: string): string => `[ -z "$${from}" ] || export ${name}="\${${name}:-$${from}}"`
  // With another default index, uv would renew the lock file.
  const mirror = takesMirror && !(tool === 'uv' && lock !== undefined) ? MIRRORS[tool] : undefined
  const lines = [
    'export VIRTUAL_ENV="$PWD/.venv"',
    `export ${VARIABLES[tool]}`,
    ...['SSL_CERT_FILE', 'REQUESTS_CA_BUNDLE'].map(name => inherit(name, 'PIP_CERT')),
    ...(mirror === undefined ? [] : [inherit(mirror, 'PIP_INDEX_URL')]),
    'unset PIP_INDEX_URL PIP_EXTRA_INDEX_URL PIP_FIND_LINKS PIP_NO_INDEX',
    `"${TOOLS}/bin/${tool}" ${command}`,
  ]
  return `${installTools(tool)} && (\n  ${lines.join('\n  ')}\n)`
}
