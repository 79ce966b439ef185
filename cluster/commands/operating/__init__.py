"""Commands for the operator of a running cluster.

Most modules are one command of the same name. `diagnosis`, `overview`, `backup_status` and `runbook` belong to
`status`. `planner_input` reads the load and `moving` moves shards, for `rebalance` and `reshard`.
`requested_changes` records a change of the desired state, for `retire-host` and `change-replicas`.
"""
