"""Continuous backup: full backups and all blocks between them, in a repository, which is a folder or a bucket.

    settings       where the repository is, and how often full backups are made
    layout         the names of a repository's files, and its records
    repository     reads and writes those, through the few operations that folders and buckets share
    block_file     block ranges and certificates in one file
    timelines      how far timelines reach, where a new one branches, and which one a restore reads
    ownership      which timeline a cluster writes to, and when it may begin a new one
    block_writer   stores a cluster's new blocks
    retention      when a full backup is due, and what may be deleted
    housekeeping   starts full backups, deletes old files, and replaces lost ones
    restore_plan   the full backup and the block files that lead to a block or a time
    roll_forward   reads those blocks, and checks their signatures and certificates
    block_import   validates and executes them on the databases of the full backup
    verification   the restores that together show that every promised block can be restored

cluster/backups/ has the folders, the buckets and the encryption.
docs/internals/specification/repository.md has the format.
"""
