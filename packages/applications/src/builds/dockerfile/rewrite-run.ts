import type { Mount, Step } from './read.ts'
import { parseList, Refusal, renderList, splitPath } from './words.ts'
import { PREPARED, renderCopy, renderFile, renderScript, type Writing } from './writing.ts'

/** The lines before and after a step that stand for one mount. They run as root. */
interface Emulation {
  readonly before: readonly string[]
  readonly after: readonly string[]
}

const SCRIPT = '/.waiter-script'
/** Sets `t` to the absolute path of the target in `$1`, and leaves the working directory, which may be that target. */
const LOCATE = 'case $1 in /*) t=$1;; .) t=$PWD;; *) t=$PWD/$1;; esac; cd /; [ ! -d "$t" ] || t=$(cd "$t"; pwd -P)'
const HIDE = `${LOCATE}; [ "$t" != / ] || { echo "A mount cannot hide /."; exit 1; }; [ ! -e "$t" ] || mv "$t" "$2"`
const RESTORE = `${LOCATE}; rm -rf "$t"; [ ! -e "$2" ] || mv "$2" "$t"`

/**
 * Writes `RUN` without mounts and here-documents. Docker's classic builder has neither. Buildah has mounts, but resolves
 * their paths on the host, and keeps caches without a limit.
 */
export function rewriteRun(step: Step, writing: Writing): readonly string[] {
  const { scope } = writing
  const { rest, documents, mounts = [] } = step
  const emulations = mounts
    .map(mount => ({ mount, target: readTarget(mount, writing) }))
    // A mount within another one comes after it.
    .sort((a, b) => a.target.length - b.target.length)
    .map(({ mount, target }, at) => emulate(mount, target, `/.waiter-hidden-${at}`, writing))
  const whole = documents.find(({ word }) => word === rest)
  let command = rest
  if (whole?.content.startsWith('#!')) {
    const from = writing.addHelper([renderFile('script', whole.content, '755')])
    const before = [renderCopy('COPY', { from }, [`${PREPARED}/script`, SCRIPT])]
    emulations.push({ before, after: [renderScript(`rm ${SCRIPT}`)] })
    command = renderList([...scope.shell, SCRIPT])
  } else if (rest.includes('<<')) {
    const script = whole?.content ?? [rest, ...documents.map(({ content, name }) => content + name)].join('\n')
    command = renderList(parseList(rest) ?? [...scope.shell, script])
  }
  const asRoot = (lines: readonly string[]): readonly string[] => {
    const user = lines.length === 0 ? undefined : scope.findUser()
    return user === undefined ? lines : ['USER 0:0', ...lines, `USER ${user}`]
  }
  return [
    ...asRoot(emulations.flatMap(({ before }) => before)),
    `RUN ${command}`,
    ...asRoot(emulations.toReversed().flatMap(({ after }) => after)),
  ]
}

function readTarget({ options }: Mount, { scope }: Writing): string {
  const target = scope.expand(options['target'] ?? '')
  const names = splitPath(target).join('/')
  if (!target.startsWith('/')) return target.includes('..') ? target : names || '.'
  if (names === '') throw new Refusal('The target of a mount cannot be /.')
  return `/${names}`
}

function emulate({ type, from, options }: Mount, target: string, hidden: string, writing: Writing): Emulation {
  const { scope } = writing
  const { source = '.', uid, gid, mode } = options
  const copy = (): string =>
    renderCopy('COPY', { from: from === undefined ? undefined : writing.nameOf(from) }, [
      scope.protect(`${from === undefined ? '.' : ''}/${splitPath(scope.expand(source)).join('/')}`),
      scope.protect(target),
    ])
  if (type === 'cache') {
    // The folder stays, because a later step may rely on what this one has put there.
    const owner = uid === undefined && gid === undefined ? '' : scope.expand(`${uid ?? 0}:${gid ?? 0}`)
    const script = 'mkdir -p -- "$1"; [ -z "$2" ] || chown -R -- "$2" "$1"; [ -z "$3" ] || chmod -- "$3" "$1"'
    const create = renderScript(script, target, owner, scope.expand(mode ?? ''))
    return { before: from === undefined ? [create] : [copy(), create], after: [] }
  }
  const fill = type === 'bind' ? copy() : renderScript('mkdir -p -- "$1"; chmod -- 1777 "$1"', target)
  return { before: [renderScript(HIDE, target, hidden), fill], after: [renderScript(RESTORE, target, hidden)] }
}
