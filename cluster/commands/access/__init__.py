"""Commands that say who gets in: tokens for the users of JSON-RPC, and new secrets for the cluster."""
