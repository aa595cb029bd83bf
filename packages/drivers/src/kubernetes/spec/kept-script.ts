import { quoteWord } from '@waiter/base'
import { beginsAsDirectory, KEPT_FOLDER, KEPT_HOME, nameKept, withoutSlash } from '@waiter/services/data'

export interface KeptPlaces {
  /** The data directory. */
  readonly data: string
  /** The release, if there is one. Its parent must be writable, and must outlive a restart of the container. */
  readonly release: string | undefined
}

/**
 * The steps of `kept-files.ts`, with the same layout, for an image that has only a shell. `link` and `save`
 * take a path and its stored name. Each step can be repeated after a crash at any line: a complete copy waits in
 * `.kept.next` until `finish` has moved it. What a link had before it was replaced goes to `.kept.previous`, once.
 */
const FUNCTIONS = `locate() { place=$release/$1; name=\${1##*/}; holder=$kept/$2; note=$release/../linked-$2; draft=$kept/%%draft; next=$kept.next/$2; }
is_own() { [ -e "$place" ] && [ ! -L "$place" ]; }
flush() { sync -f "$kept" 2>/dev/null || :; }
begin() {
  rm -rf "$draft" && mkdir -p "$draft" || return
  is_own || return 0
  for end in '' -wal -journal; do [ ! -e "$place$end" ] || cp -RP "$place$end" "$draft/" || return; done
  flush
}
finish() {
  [ -d "$next" ] || return 0
  if [ -d "$holder" ]; then
    if [ -e "$note.saved" ]; then aside=$draft; else aside=$kept.previous/$2; fi
    mkdir -p "$kept.previous" && rm -rf "$aside" && mv "$holder" "$aside" || return
  fi
  : >"$note.saved" && mv "$next" "$holder" && flush
}
save() {
  locate "$@"
  finish "$@" || return
  [ -e "$note" ] && is_own || return 0
  begin && mkdir -p "$kept.next" && mv "$draft" "$next" && finish "$@"
}
link() {
  save "$@" || return
  if [ ! -d "$holder" ]; then
    begin && { [ -e "$draft/$name" ] || [ "$3" = file ] || mkdir "$draft/$name"; } && mv "$draft" "$holder" && flush || return
  fi
  rm -f "$note" "$note.saved" && rm -rf "$place" && mkdir -p "\${place%/*}" && ln -s "$holder/$name" "$place" && : >"$note"
}`

/**
 * Wraps a shell command so that `HOME` and the kept paths beside its code are in the data directory. The wrapper stays
 * while the command runs, because it must save a file that the application has renamed over a link.
 */
export function wrapForKeptPaths(command: string, keep: readonly string[], { data, release }: KeptPlaces): string {
  const paths = keep.filter(path => path !== KEPT_HOME && !path.startsWith('/'))
  if (paths.length === 0 && !keep.includes(KEPT_HOME)) return command
  const run = `/bin/sh -c ${quoteWord(command)}`
  const lines = [`kept=${quoteWord(`${data}/${KEPT_FOLDER}`)}`]
  if (keep.includes(KEPT_HOME))
    lines.push(`export HOME="$kept/${KEPT_HOME}"`, `mkdir -p "$HOME"${release ? '' : ' && cd "$HOME"'} || exit`)
  if (paths.length === 0 || release === undefined) return [...lines, `exec ${run}`].join('\n')
  const wordsOf = (path: string): string => `${quoteWord(withoutSlash(path))} ${quoteWord(nameKept(path))}`
  const saveAll = paths.map(path => `save ${wordsOf(path)};`).join(' ')
  return [
    ...lines,
    `release=${quoteWord(release)}`,
    FUNCTIONS,
    `save_all() { ${saveAll} }`,
    ...paths.map(path => `link ${wordsOf(path)} ${beginsAsDirectory(path) ? 'directory' : 'file'} || exit`),
    // SIGKILL ends the wrapper too, so it also saves when the stop begins.
    `child= stops=; trap 'stops=1; kill -TERM $child 2>/dev/null; save_all' TERM INT`,
    // A command in the background would otherwise read from /dev/null.
    'exec 3<&0',
    `${run} <&3 3<&- &`,
    'child=$!; [ -z "$stops" ] || kill -TERM $child',
    'while wait $child; code=$?; kill -0 $child 2>/dev/null; do :; done',
    `trap '' TERM INT`,
    'save_all',
    'exit $code',
  ].join('\n')
}
