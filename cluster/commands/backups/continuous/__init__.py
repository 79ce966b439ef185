"""The processes that write a continuous backup, and the code that reads one.

`writer` stores new blocks, and starts `full_backup`; `child` is their common start-up. `reading`, `read_ahead`
and `options` serve `restore`, and with `verifying` also `backup --verify`.
"""
