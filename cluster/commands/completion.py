"""`quarkparsec completion`: scripts for shells, and the hidden command that they ask at each Tab.

click finds the candidates. Its own scripts won't do: those for zsh and fish only call a program on the PATH, which
scripts/quarkparsec isn't, and none completes `--option=value`.
"""

from __future__ import annotations

from typing import Final

import click
from click.shell_completion import ShellComplete, split_arg_string

from cluster.command_line.command import Command

_BASH: Final = r"""_quarkparsec() {
    local word rest has_paths=
    COMPREPLY=()
    while IFS=$'\t' read -r word rest; do
        if [[ $word == :paths ]]; then has_paths=1; else COMPREPLY+=("$word"); fi
    done < <("${1/#\~/$HOME}" __complete "${COMP_LINE:0:COMP_POINT}" 2>/dev/null </dev/null)
    if [[ ! $has_paths ]]; then
        compopt +o default 2>/dev/null
    elif ((${#COMPREPLY[@]})); then
        compopt -o filenames 2>/dev/null
        while IFS= read -r word; do COMPREPLY+=("$word"); done < <(compgen -f -- "$2")
    fi
}
complete -o default -F _quarkparsec quarkparsec"""

_ZSH: Final = r"""#compdef quarkparsec
_quarkparsec() {
    local program=${(Q)words[1]/#\~/$HOME} result=1
    local -a found named
    found=(${(f)"$($program __complete "${words[1,CURRENT-1]} $QIPREFIX$PREFIX" 2>/dev/null </dev/null)"})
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
complete -c quarkparsec -f -a '(__quarkparsec)'"""

_SCRIPTS: Final = {"bash": _BASH, "zsh": _ZSH, "fish": _FISH}

_CURSOR: Final = "\0"
"""Marks the last word, which may be empty. No argument has this character."""


@click.command(cls=Command, examples=["completion bash"])
@click.argument("shell", type=click.Choice(list(_SCRIPTS)))
def main(shell: str) -> None:
    """Print a script with which Tab completes commands, options, choices and paths.

    Add the line for your shell to its file, and open a new terminal. In a checkout, write the whole path of
    scripts/quarkparsec there.

    \b
    eval "$(quarkparsec completion bash)"    # ~/.bashrc
    eval "$(quarkparsec completion zsh)"     # ~/.zshrc
    quarkparsec completion fish | source     # ~/.config/fish/config.fish
    """
    click.echo(_SCRIPTS[shell])


@click.command(hidden=True)
@click.argument("line")
@click.pass_context
def candidates(context: click.Context, line: str) -> None:
    """Print what the last word of LINE may become: each word with a tab and its meaning, and `:paths` for files."""
    *words, last = split_arg_string(line + _CURSOR)
    completer = ShellComplete(context.find_root().command, {}, "quarkparsec", "")
    for each in completer.get_completions(words[1:], last.removesuffix(_CURSOR)):
        meaning = (each.help or "").partition(". ")[0].removesuffix(".")
        click.echo(f"{each.value}\t{meaning}".rstrip() if each.type == "plain" else ":paths")
