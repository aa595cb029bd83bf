import { quoteWord } from '@waiter/base'
import type { TerminalSize } from '@waiter/services'

/**
 * The first process of the command's container, for `sh -c`. Its arguments are the command. It talks to the keeper
 * through named pipes, so the image needs nothing but a shell and `cat`.
 *
 * In a container, `kill -SIGNAL -$$` reaches all other processes. The input passes through `cat`, because a named pipe
 * whose writer has left could not be opened as `/dev/stdin`.
 */
export const COMMAND_SHELL: string = `
trap 'exit 143' TERM
until [ -p "$WAITER_TASK_DIR/status" ]; do sleep 0.1; done
exec 3>"$WAITER_TASK_DIR/status" 4<"$WAITER_TASK_DIR/control" 5<"$WAITER_TASK_DIR/stdin"
exec 6>"$WAITER_TASK_DIR/stdout" 7>"$WAITER_TASK_DIR/stderr"
echo ready >&3
read -r waiter_order <&4 || exit
waiter_signals='HUP INT QUIT TERM USR1 USR2'
trap : $waiter_signals
(
  trap '' $waiter_signals
  while read -r waiter_order waiter_words; do
    case $waiter_order in
      signal) kill -$waiter_words -$$ ;;
      size) stty -F "$(cat "$WAITER_TASK_DIR/terminal")" $waiter_words ;;
    esac
  done <&4
  kill -KILL -$$
) &
(trap '' $waiter_signals; exec cat <&5) | (
  trap : $waiter_signals
  (exec "$@" >&6 2>&7 3>&- 4<&- 5<&- 6>&- 7>&-)
  waiter_code=$?
  [ -z "$WAITER_TASK_FILES" ] || chmod -R a+rX "$WAITER_TASK_FILES/release" 2>/dev/null
  echo $waiter_code >&3
  kill -KILL -$$
)
`

/** Gives a command a terminal, with the program `script` of its image. */
export function wrapInTerminal(command: string, { rows, columns }: TerminalSize): string {
  const inner = `tty >"$WAITER_TASK_DIR/terminal"; stty rows ${rows} cols ${columns}; exec /bin/sh -c ${quoteWord(command)}`
  const missing = 'The image lacks the program script, which gives a command its terminal. Use waiter run -T.'
  return `command -v script >/dev/null || { echo ${quoteWord(missing)} >&2; exit 127; }
SHELL=/bin/sh exec script -qefc ${quoteWord(inner)} /dev/null`
}

/** Runs the command of a build as a host does: in Bash if the image has it, without input, with one output and a HOME. */
export function wrapBuild(command: string): string {
  return `[ -w "$HOME" ] || { export HOME="$WAITER_TASK_DIR/home"; mkdir "$HOME"; }
exec "$(command -v bash || echo /bin/sh)" -c ${quoteWord(command)} </dev/null 2>&1`
}
