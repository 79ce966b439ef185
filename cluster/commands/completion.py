"""`quarkparsec completion`: shell completion scripts, and the hidden command that they call at each Tab.

click finds the candidates. Its own scripts won't do: those for zsh and fish only call a program on the PATH, which
scripts/quarkparsec isn't, and none completes `--option=value`.
"""

from typing import Final

import click
from click.shell_completion import ShellComplete, split_arg_string

from cluster.command_line.command import Command

_LAUNCHER: Final = "([A-Za-z_0-9]+=[^ ]*|env|nice( +-n *[0-9]+)?|[^ ]*python[^ /]*) +"
"""What may precede the program in an alias. Tab runs the alias, so `rm -r quarkparsec` must not count."""

_BASH: Final = r"""_quarkparsec() {
    local word rest has_paths= program=$1 seen=' ' line=${COMP_LINE:0:COMP_POINT}
    local with_arguments='^((LAUNCHER)*[^ ]*quarkparsec[^ /]?)( .*)$'
    line=${line#*"$1"}
    while word=${program%% *}; [[ $seen != *" $word "* ]] && alias -- "$word" &>/dev/null; do
        seen+="$word " program=${BASH_ALIASES[$word]}${program#"$word"}
    done
    if [[ $seen == ' ' ]]; then
        printf -v program %q "${1/#\~/$HOME}"
    elif [[ $program =~ $with_arguments ]]; then
        program=${BASH_REMATCH[1]} line=${BASH_REMATCH[5]}$line
    fi
    COMPREPLY=()
    while IFS=$'\t' read -r word rest; do
        if [[ $word == :paths ]]; then has_paths=1; else COMPREPLY+=("$word"); fi
    done < <(unalias -a; eval "$program"' __complete "quarkparsec$line"' 2>/dev/null </dev/null)
    if [[ ! $has_paths ]]; then
        compopt +o default 2>/dev/null
    elif ((${#COMPREPLY[@]})); then
        compopt -o filenames 2>/dev/null
        while IFS= read -r word; do COMPREPLY+=("$word"); done < <(compgen -f -- "$2")
    fi
}
_quarkparsec_names() {
    local found= more=quarkparsec
    while [[ $more != "$found" ]]; do
        found=$more
        more=$(echo quarkparsec; alias -p | sed -nE \
            "s#^alias ([[:alnum:]_,:@%-]+)='((LAUNCHER)*([^ ]*/)?quarkparsec|${found//$'\n'/|})[\"' ].*#\1#p")
    done
    echo "$found"
}
complete -o default -F _quarkparsec $(_quarkparsec_names)"""

_ZSH: Final = r"""#compdef quarkparsec
_quarkparsec() {
    local result=1 last=1
    local -a found named seen typed=(${words[1,CURRENT-1]})
    # Without this option, zsh has expanded the aliases already.
    while [[ -o complete_aliases ]] && (( $+aliases[$typed[1]] && ! ${seen[(Ie)$typed[1]]} )); do
        seen+=($typed[1])
        typed[1]=(${(z)aliases[$typed[1]]})
    done
    [[ $typed[1] == *quarkparsec(|?) ]] || last=$(( $#typed - CURRENT + 2 ))
    local line="quarkparsec ${typed[last+1,-1]} $QIPREFIX$PREFIX"
    found=(${(f)"$(eval "${typed[1,last]}" '__complete "$line"' 2>/dev/null </dev/null)"})
    named=(${${found:#:paths}/$'\t'/:})
    compset -P 1 '--*='
    _describe quarkparsec named && result=0
    (( ${found[(Ie):paths]} )) && _files && result=0
    return result
}
if [[ $funcstack[1] == _quarkparsec ]]; then
    _quarkparsec
else
    (( $+functions[compdef] )) || { autoload -Uz compinit && compinit -i; }
    compdef _quarkparsec quarkparsec
fi"""

_FISH: Final = r"""function __quarkparsec
    set -l words (commandline -opc)
    set -l program (string replace -r '^~' -- $HOME $words[1])
    set -l last (commandline -ct)
    set -l option (string match -r -- '^--[^=]*=' "$last")
    set -l line (string escape -- $words) "$last"
    for found in ($program __complete "$line" 2>/dev/null </dev/null)
        if test "$found" = :paths
            # fish offers paths to a command that it doesn't know
            complete -C "__quarkparsec_paths $last"
        else
            printf '%s\n' "$option$found"
        end
    end
end
complete -c quarkparsec -f -a '(__quarkparsec)'
for name in (alias | string replace -rf '^alias (\S+) .(LAUNCHER)+(\S*/)?quarkparsec"?\x27$' '$1')
    complete -c $name -e
    complete -c $name -f -a '(__quarkparsec)'
end"""

_SCRIPTS: Final = {"bash": _BASH, "zsh": _ZSH, "fish": _FISH}

_CURSOR: Final = "\0"
"""Marks the last word, which may be empty. No argument has this character."""


@click.command(cls=Command, examples=["completion bash"])
@click.argument("shell", type=click.Choice(list(_SCRIPTS)))
def main(shell: str) -> None:
    """Print a script with which Tab completes commands, options, choices and paths.

    Add the line for your shell to its file, and open a new terminal. In a checkout, write the whole path of
    scripts/quarkparsec there. Its aliases are completed, too; in bash and fish, define them before that line.

    \b
    eval "$(quarkparsec completion bash)"    # ~/.bashrc
    eval "$(quarkparsec completion zsh)"     # ~/.zshrc
    quarkparsec completion fish | source     # ~/.config/fish/config.fish
    """
    click.echo(_SCRIPTS[shell].replace("LAUNCHER", _LAUNCHER))


@click.command(hidden=True)
@click.argument("line")
@click.pass_context
def candidates(context: click.Context, line: str) -> None:
    """Print what the last word of LINE may become: each word with a tab and its meaning, and `:paths` for files."""
    *words, last = split_arg_string(line + _CURSOR)
    completer = ShellComplete(context.find_root().command, {}, "quarkparsec", "")
    for candidate in completer.get_completions(words[1:], last.removesuffix(_CURSOR)):
        meaning = (candidate.help or "").partition(". ")[0].removesuffix(".")
        click.echo(
            f"{candidate.value}\t{meaning}".rstrip() if candidate.type == "plain" else ":paths"
        )
