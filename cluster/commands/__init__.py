"""The commands for operators and developers. The files in scripts/ only start them.

`entry` maps each command's name to its module. `allow_lists`, `rule_options` and `url_options` hold options that
several commands share. Every other module or package is one command, or a group of related commands.
"""
