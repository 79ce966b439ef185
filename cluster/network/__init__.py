"""What a cluster needs to deal with other clusters: its keys, a client that trusts nobody, and files of evidence."""
