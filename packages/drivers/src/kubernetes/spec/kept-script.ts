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
 * `.kept.next` until `finish` has merged it into the kept files. `.kept.previous` has one earlier copy of each file that
 * was overwritten, and no directory is ever deleted.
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
exists() { [ -e "$1" ] || [ -L "$1" ]; }
is_folder() { [ -d "$1" ] && [ ! -L "$1" ]; }
put_aside() {
  exists "$holder$1" || return 0
  aside=$previous$1
  if is_folder "$holder$1" || is_folder "$aside"; then while exists "$aside"; do aside=$aside~; done
  elif [ -e "$note.saved" ] && exists "$aside"; then rm -f "$holder$1"; return; fi
  make_folder "\${aside%/*}" && rm -f "$aside" && mv "$holder$1" "$aside"
}
make_folder() { is_folder "$1" || { { [ "$1" = "$kept.previous" ] || make_folder "\${1%/*}"; } && rm -f "$1" && mkdir "$1"; }; }
merge() {
  if is_folder "$next$1" && is_folder "$holder$1"; then
    chmod u+rwx "$next$1" "$holder$1" 2>/dev/null
    for entry in "$next$1"/* "$next$1"/.[!.]* "$next$1"/..?*; do ! exists "$entry" || merge "$1/\${entry##*/}" || return; done
    rmdir "$next$1"
  else
    for end in -wal -journal; do [ ! -f "$holder$1" ] || [ ! -f "$holder$1$end" ] || put_aside "$1$end" || return; done
    put_aside "$1" && mv "$next$1" "$holder$1"
  fi
}
finish() {
  [ -d "$next" ] || return 0
  previous=$kept.previous/$2
  merge '' && : >"$note.saved" && flush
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
