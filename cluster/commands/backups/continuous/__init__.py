"""The processes that write a continuous backup, and the code that reads one.

`writer` stores new blocks, and starts `full_backup`; `child` is their common start-up. `reading` and `options` serve
`restore` and `backup --verify`.
"""
