"""Finds the attributes and calls that worked with a release's Python names, and fail today."""

import inspect
from inspect import Parameter

POSITIONAL = (Parameter.POSITIONAL_ONLY, Parameter.POSITIONAL_OR_KEYWORD)
VARIADIC = (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD)


def breaks(lines, today):
    """Yield what is broken of some lines of `python_listing.lines_of_uses`, given today's `uses_of`."""
    for line in lines:
        path, is_called, parameters = line.partition("(")
        if path not in today:
            yield f"{path} is gone"
        elif is_called and today[path] is None:
            yield f"{path} can't be called"
        elif is_called:
            then = inspect.signature(eval(f"lambda {parameters[:-1]}: None"))  # noqa: S307
            yield from (f"{path}: {reason}" for reason in _call_breaks(then, today[path]))
        elif today[path] is not None and path.rpartition(".")[2].islower():  # not a class
            yield f"{path} must be called now"


def _call_breaks(then, now):
    for positional, keywords in _calls(then):
        try:
            now.bind(*positional, **dict.fromkeys(keywords))
        except TypeError:
            arguments = ", ".join([*positional, *(f"{name}=" for name in keywords)])
            yield f"the call ({arguments}) fails"
            return
    places = _names(now, *POSITIONAL)
    for place, name in enumerate(_names(then, *POSITIONAL)):
        if name in places and places.index(name) != place:
            yield f"{name} has moved"
    for kind in VARIADIC:
        if _names(then, kind) and not _names(now, kind):
            yield f"{kind.description} arguments are refused"


def _calls(signature):
    """Yield the positional and keyword arguments of calls: all or only the required ones, divided in every way."""
    named = [
        parameter for parameter in signature.parameters.values() if parameter.kind not in VARIADIC
    ]
    for given in (
        named,
        [parameter for parameter in named if parameter.default is Parameter.empty],
    ):
        names, kinds = (
            [parameter.name for parameter in given],
            [parameter.kind for parameter in given],
        )
        most = len(given) - kinds.count(Parameter.KEYWORD_ONLY)
        for count in range(most, kinds.count(Parameter.POSITIONAL_ONLY) - 1, -1):
            yield names[:count], names[count:]


def _names(signature, *kinds):
    return [name for name, parameter in signature.parameters.items() if parameter.kind in kinds]
