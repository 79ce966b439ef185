"""Storage and encryption for continuous backups. The logic is in quarkparsec/maintenance/backups/.

place        the storage interface, implemented by `folder` and `bucket` (S3)
encryption   the format of `age`
extra        imports the optional libraries
writer_link  the interface between the master and the backup process
"""
