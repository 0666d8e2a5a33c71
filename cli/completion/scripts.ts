/**
 * Shell completion scripts. Each calls the program, which prints one suggestion per line, followed by a tab and a
 * description. `:files` and `:dirs` ask the shell to complete paths itself.
 */
export const SHELLS = ['bash', 'zsh', 'fish'] as const;
export type Shell = (typeof SHELLS)[number];

export const SCRIPTS: Readonly<Record<Shell, string>> = {
  bash: `# bash completion for fsched
_fsched() {
  local line
  COMPREPLY=()
  while IFS= read -r line; do
    case $line in
      :files) compopt -o default ;;
      :dirs) compopt -o dirnames ;;
      *) COMPREPLY+=("\${line%%$'\\t'*}") ;;
    esac
  done < <(fsched completion bash --words -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -F _fsched fsched
`,
  zsh: `#compdef fsched
_fsched() {
  local line
  local -a found
  while IFS= read -r line; do
    case $line in
      :files) compset -P '--*='; _files; return ;;
      :dirs) compset -P '--*='; _files -/; return ;;
      *) found+=("\${\${line%%$'\\t'*}//:/\\\\:}:\${line#*$'\\t'}") ;;
    esac
  done < <(fsched completion zsh --words -- "\${(@Q)words[2,CURRENT]}" 2>/dev/null)
  _describe fsched found
}
if [ "$funcstack[1]" = _fsched ]; then _fsched "$@"; else compdef _fsched fsched; fi
`,
  fish: `# fish completion for fsched
function __fsched_complete
  set -l words (commandline -opc) (commandline -ct)
  for line in (fsched completion fish --words -- $words[2..-1] 2>/dev/null)
    switch $line
      case :files
        __fish_complete_path (commandline -ct)
      case :dirs
        __fish_complete_directories (commandline -ct)
      case '*'
        printf '%s\\n' $line
    end
  end
end
complete -c fsched -f -a '(__fsched_complete)'
`,
};

/**
 * Rejoins words that Bash split at separators such as `=` and `:`. Bash replaces only the last piece.
 * @returns the words as typed, and the length of the last word before that piece
 */
export function joinPieces(pieces: readonly string[]): {
  readonly words: readonly string[];
  readonly cut: number;
} {
  const words: string[] = [];
  let cut = 0;
  let joins = false;
  for (const piece of pieces) {
    const isBreak = /^[=:@]+$/.test(piece);
    const before = isBreak || joins ? (words.pop() ?? '') : '';
    words.push(before + piece);
    cut = before.length + (isBreak ? piece.length : 0);
    joins = isBreak;
  }
  return { words, cut };
}
