"""What all commands share.

`command` has the base classes, with help and exit statuses, and `options` the common options and value types.
`private_keys` and `keystore` read keys. `progress` and `tables` format output.
"""
