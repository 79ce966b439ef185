"""The references of `cluster.json`, from the docstrings of its fields, of its limits, and of genesis files."""

import ast
import inspect
import json
from itertools import pairwise

import msgspec

from cluster import ROOT
from cluster.configuration.cluster_file import (
    Authentication,
    Backup,
    ClusterConfig,
    EtcdConfig,
    GatewayConfig,
    ProcessConfig,
    Tls,
)
from quarkparsec.chain.genesis.fields import FIELDS
from quarkparsec.errors import InvalidInput
from quarkparsec.operator_limits import DEFAULT_LIMITS, RESULT_BYTES_MAX, TABLE
from references.markdown import table


def cluster_fields() -> str:
    """Return a section for each kind of object in `cluster.json`."""
    sections: dict[str, type[msgspec.Struct]] = {
        "The top level": ClusterConfig,
        "A master or a slave": ProcessConfig,
        "A gateway": GatewayConfig,
        "etcd": EtcdConfig,
        "authentication": Authentication,
        "tls": Tls,
        "backup": Backup,
    }
    return "\n".join(f"## {title}\n\n{struct_table(kind)}" for title, kind in sections.items())


def struct_table(kind: type[msgspec.Struct]) -> str:
    """Return the fields of a struct, also inherited ones. Raises InvalidInput if one has no docstring."""
    meanings = {
        name: meaning
        for base in reversed(kind.__mro__)
        if base.__module__ == kind.__module__
        for name, meaning in _field_docstrings(base).items()
    }
    fields = msgspec.structs.fields(kind)
    if unexplained := [field.name for field in fields if field.name not in meanings]:
        raise InvalidInput(f"{kind.__name__}.{unexplained[0]} needs a docstring, for the manual")
    rows = [(f"`{field.name}`", meanings[field.name], _default(field)) for field in fields]
    return table(("field", "meaning", "default"), rows)


def operator_limits() -> str:
    """Return the limits that an operator sets."""
    rows = [
        (
            f"`--{name}`",
            limit.meaning
            + (
                f" At most `{limit.unit.write(limit.most)}`."
                if limit.most == RESULT_BYTES_MAX
                else ""
            ),
            f"`{DEFAULT_LIMITS.written(name)}`",
        )
        for name, (_, limit) in TABLE.items()
    ]
    return table(("flag", "meaning", "default"), rows)


def genesis_fields() -> str:
    """Return the fields of a genesis file, each with its value in the default chain."""
    devnet = json.loads((ROOT / "genesis" / "devnet.json").read_text())
    values = {
        name: "…" if isinstance(value, dict) else f"`{json.dumps(value)}`"
        for name, value in devnet.items()
    }
    rows = [(f"`{name}`", text, values.get(name, "left out")) for name, text in FIELDS.items()]
    return table(("field", "meaning", "in the devnet"), rows)


def _field_docstrings(kind: type) -> dict[str, str]:
    """Return the strings that follow the fields in the source of a class."""
    (definition,) = ast.parse(inspect.getsource(kind)).body
    docstrings = {}
    for pair in pairwise(ast.iter_child_nodes(definition)):
        match pair:
            case ast.AnnAssign(target=ast.Name(id=name)), ast.Expr(ast.Constant(str(text))):
                docstrings[name] = text
    return docstrings


def _default(field: msgspec.structs.FieldInfo) -> str:
    if field.required:
        return "required"
    if field.default is msgspec.NODEFAULT or field.default is msgspec.UNSET:
        return "left out"
    return f"`{msgspec.json.encode(field.default).decode()}`"
