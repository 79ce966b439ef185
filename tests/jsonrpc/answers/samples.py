"""Whole answers, from the few fields that a test is about."""

from msgspec import inspect

_EMPTY = {inspect.IntType: "0x0", inspect.StrType: "", inspect.BoolType: False}
_RULES = {"revision": "0x0", "trueBlocks": True, "nextProposal": "0x1", "upcoming": []}


def whole(answer, view=None):
    """Complete the JSON `view` of an `answer` with zeros, nulls and empty lists."""
    completed = _completed(inspect.type_info(answer), view or {})
    return completed | ({"rules": _RULES | completed["rules"]} if "rules" in completed else {})


def sample(answer, view=None):
    """Read the completed `view` as an `answer`."""
    return answer.read(whole(answer, view))


def _completed(kind, value):
    match kind:
        case inspect.Metadata():
            return _completed(kind.type, value)
        case inspect.UnionType():
            return None if value is None else _completed(kind.types[0], value)
        case inspect.LiteralType():
            return value or kind.values[-1]
        case inspect.ListType():
            return [_completed(kind.item_type, item) for item in value or ()]
        case inspect.DictType():
            return {
                name: _completed(kind.value_type, item) for name, item in (value or {}).items()
            }
        case inspect.StructType():
            given = value or {}
            return {
                field.encode_name: _completed(field.type, given.get(field.encode_name))
                for field in kind.fields
                if field.required or field.encode_name in given
            }
    return _EMPTY.get(type(kind)) if value is None else value
