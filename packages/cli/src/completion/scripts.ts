/**
 * The scripts that `waiter completion` prints. They know no command: each passes the line up to the cursor to
 * `waiter completion --complete`, so an installed script stays right after an upgrade. The line travels in a variable,
 * because other users can read arguments.
 *
 * The first line of the answer is `files` if the shell should complete file names. Each further line has a word, a tab
 * and a description.
 */
export const SCRIPTS = {
  bash: `# Completion of waiter for bash. Add to ~/.bashrc: eval "$(waiter completion bash)"
_waiter() {
  local kind word rest
  COMPREPLY=()
  {
    read -r kind
    while IFS=$'\\t' read -r word rest; do
      # Bash replaces only the text after the = of --flag=value.
      if [[ $COMP_WORDBREAKS == *=* ]]; then word=\${word#*=}; fi
      printf -v word %q "$word"
      COMPREPLY+=("$word")
    done
  } < <(WAITER_LINE=\${COMP_LINE:0:COMP_POINT} waiter completion --complete 2>/dev/null </dev/null)
  if [[ $kind == files ]]; then compopt -o default 2>/dev/null; fi
  return 0
}
complete -F _waiter waiter`,

  zsh: `#compdef waiter
# Completion of waiter for zsh. Add to ~/.zshrc, after compinit: eval "$(waiter completion zsh)"
_waiter() {
  local -a lines choices
  local line
  lines=("\${(@f)$(WAITER_LINE="\${words[1,CURRENT-1]} $PREFIX" waiter completion --complete 2>/dev/null </dev/null)}")
  if [[ $lines[1] == files ]]; then
    compset -P '--*='
    _files
    return
  fi
  for line in "\${(@)lines[2,-1]}"; do choices+=("\${\${\${line//:/\\\\:}/$'\\t'/:}%:}"); done
  _describe waiter choices
}
# In a directory of $fpath, this file is the body of the function.
if [[ $funcstack[1] == _waiter ]]; then _waiter "$@"; else compdef _waiter waiter; fi`,

  fish: `# Completion of waiter for fish. Save it: waiter completion fish > ~/.config/fish/completions/waiter.fish
function __waiter_complete
    set -lx WAITER_LINE (commandline -cp | string collect)
    set -l lines (waiter completion --complete 2>/dev/null </dev/null)
    if test "$lines[1]" = files
        __fish_complete_path (commandline -ct)
    else if set -q lines[2]
        printf '%s\\n' $lines[2..-1]
    end
end
complete -c waiter -f -a '(__waiter_complete)'`,
} as const

export type Shell = keyof typeof SCRIPTS
