"""The half of the machine that is written in Lua.

The parts in execution/ run programs; those in translation/ translate them. Each part is a file that gets the host's
functions and the parts before it, and returns its own functions. When all parts are loaded, Lua loses everything
else: files, the clock, modules, and every way to Python but the host's functions.
"""

from collections.abc import Mapping, Sequence
from importlib.resources import files
from typing import Any, Final, NoReturn

from lupa.lua54 import LuaRuntime

from quarkparsec.limits import LUA_BYTES_MAX

EXECUTION: Final = ("gas", "values", "tables", "library", "program")
TRANSLATION: Final = ("tokens", "writer", "scope", "expressions", "statements")

_CLEANER: Final = b"""
local next, globals = next, _G
debug.setmetatable("", nil)
for name in next, globals do globals[name] = nil end
"""


def _compiled(path: str) -> bytes:
    """Return a file as bytecode, which loads ten times as fast."""
    code = files(__package__).joinpath(path).read_bytes()
    dump = LuaRuntime(encoding=None).eval("function(code) return string.dump(load(code)) end")
    return bytes(dump(code))


_CODES: Final = {
    name: _compiled(f"{folder}/{name}.lua")
    for folder, names in {"execution": EXECUTION, "translation": TRANSLATION}.items()
    for name in names
}


class Lua:
    """A sandboxed Lua runtime that has only the .lua files in `names` loaded, and the functions in `host`."""

    def __init__(self, host: Mapping[str, Any], names: Sequence[str]) -> None:
        self._runtime: Final[Any] = LuaRuntime(
            encoding=None,
            register_eval=False,
            register_builtins=False,
            unpack_returned_tuples=True,
            attribute_filter=_refuse,
            max_memory=LUA_BYTES_MAX,
        )
        self.parts: Final = self.table({})
        """The parts by name, as a table of Lua."""
        functions = self.table(host)
        for name in names:
            self.parts[name.encode()] = self._runtime.execute(_CODES[name], functions, self.parts)
        self._runtime.execute(_CLEANER)

    def table(self, content: Mapping[str, Any] | Sequence[Any]) -> Any:
        """Convert `content` to a Lua table. Nested mappings are converted, too."""
        if not isinstance(content, Mapping):
            return self._runtime.table_from(content)
        return self._runtime.table_from(
            {
                name.encode(): self.table(value) if isinstance(value, Mapping) else value
                for name, value in content.items()
            }
        )

    @property
    def bytes_used(self) -> int:
        """What Lua has allocated."""
        used: int = self._runtime.get_memory_used()
        return used


def _refuse(_thing: object, name: object, _is_setting: bool) -> NoReturn:
    """Deny all access to attributes: Lua may call Python's functions, but not inspect them."""
    raise AttributeError(name)
