"""Storage and encryption for continuous backups. The logic is in quarkparsec/maintenance/backups/.

place        the storage interface, implemented by `folder` and `bucket` (S3)
patience     waits for a place that is away, and resumes downloads
encryption   the format of `age`
block_note   the data directory's note of the blocks with which a timeline may end
extra        imports the optional libraries
writer_link  the interface between the master and the backup process
"""
