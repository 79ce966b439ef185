"""Commands for access control: `new-token` and `withdraw-token` for JSON-RPC, and `replace-secrets`."""
