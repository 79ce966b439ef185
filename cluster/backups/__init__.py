"""Where a continuous backup's files are kept, and how they are encrypted. quarkparsec/maintenance/backups/ decides
the rest."""
