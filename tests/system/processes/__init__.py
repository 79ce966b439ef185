"""A real cluster, started by the launcher and used by ordinary wallets."""
