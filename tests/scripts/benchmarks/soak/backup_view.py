"""The part of an answer to `qp_getCluster` that describes the continuous backup."""


def view(block=0, full_block=0, lag_s=0, trouble=None):
    full = None if full_block is None else hex(full_block)
    status = {"block": hex(block), "fullBlock": full, "lagSeconds": hex(lag_s), "trouble": trouble}
    return {"backup": status}
