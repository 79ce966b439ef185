"""Tables behave as Lua's, but the same everywhere: their length, their order, and what is left of deleted items."""

from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.runners.lua.small_world import evaluate, outcome

Key = int | str


class ModelTable:
    """What a program may expect of a table."""

    def __init__(self) -> None:
        self.items: dict[Key, int] = {}
        self.length = 0

    def set(self, key: Key, value: int | None) -> None:
        if value is None:
            self.items.pop(key, None)
        else:
            self.items[key] = value
        if key == self.length + 1 and value is not None:
            while self.length + 1 in self.items:
                self.length += 1
        while self.length and self.length not in self.items:
            self.length -= 1

    def text(self) -> str:
        """The table's length and content, in the order of `pairs`."""

        def order(key: Key) -> tuple[Any, ...]:
            if isinstance(key, str):
                return 2, key
            return (0, key) if 0 < key <= self.length else (1, key)

        content = [f"{key}={self.items[key]}" for key in sorted(self.items, key=order)]
        return " ".join([str(self.length), *content])


PRINT = """local function text(t)
  local s = '' .. #t
  for k, v in pairs(t) do s = s .. ' ' .. k .. '=' .. v end
  return s
end"""
KEYS = st.one_of(
    st.integers(1, 8),
    st.integers(1, 8),
    st.sampled_from([0, -1, 100, 2**63 - 1, 2**63, 2**70, -(2**70)]),
    st.sampled_from(["a", "b", "", "1", "\0", "z" * 50]),
)
STEPS = st.lists(st.tuples(KEYS, st.none() | st.integers(0, 9)), max_size=40)


def literal(key: Key) -> str:
    return f"({key})" if isinstance(key, int) else "'" + key.replace("\0", "\\0") + "'"


@pytest.mark.slow
@settings(max_examples=300, deadline=None)
@given(STEPS)
def test_a_table_has_what_was_put_there(steps: list[tuple[Key, int | None]]) -> None:
    model = ModelTable()
    body, expected = "local t, all = {}, '' ", ""
    for key, value in steps:
        model.set(key, value)
        body += (
            f"t[{literal(key)}] = {'nil' if value is None else value} all = all .. text(t) .. '|' "
        )
        expected += model.text() + "|"
    found = outcome(f"{body} return all", returns="string", outside=PRINT)
    assert found.output[64:].rstrip(b"\x00").decode() == expected


@pytest.mark.slow
@settings(max_examples=200, deadline=None)
@given(
    st.lists(st.integers(0, 9), max_size=6),
    st.lists(st.tuples(st.booleans(), st.integers(0, 9), st.integers(0, 9)), max_size=12),
)
def test_items_can_be_inserted_and_removed(
    start: list[int], steps: list[tuple[bool, int, int]]
) -> None:
    expected = list(start)
    body = f"local t = {{{', '.join(map(str, start))}}} "
    for is_insertion, where, value in steps:
        if is_insertion:
            place = where % (len(expected) + 1)
            expected.insert(place, value)
            body += f"table.insert(t, {place + 1}, {value}) "
        elif expected:
            place = where % len(expected)
            body += f"assert(table.remove(t, {place + 1}) == {expected.pop(place)}) "
    assert evaluate("table.concat(t, ' ')", body, returns="string").decode() == " ".join(
        map(str, expected)
    )


@settings(max_examples=100, deadline=None)
@given(st.lists(st.integers(-(2**70), 2**70) | st.integers(0, 5), max_size=40))
def test_sorting_is_stable_and_takes_all_numbers(numbers: list[int]) -> None:
    body = f"local t = {{{', '.join(map(str, numbers))}}} table.sort(t) "
    text = evaluate("table.concat(t, ' ')", body, returns="string").decode()
    assert text == " ".join(map(str, sorted(numbers)))
    body = f"local t = {{{', '.join(f'{{{n}, {i}}}' for i, n in enumerate(numbers))}}} "
    body += "table.sort(t, function(a, b) return a[1] < b[1] end) local s = '' "
    body += "for _, x in ipairs(t) do s = s .. x[2] .. ' ' end "
    order = sorted(range(len(numbers)), key=lambda index: numbers[index])
    assert evaluate("s", body, returns="string").decode().split() == list(map(str, order))


@pytest.mark.parametrize(
    ("constructor", "text"),
    [
        ("{}", "0"),
        ("{1, 2, nil}", "2 1=1 2=2"),
        ("{nil, 2}", "2 2=2"),
        ("{nil, nil}", "0"),
        ("{7, x = 8, 9, [5] = 4, [3] = 6; 'z'}", "3 1=7 2=9 3=6 5=4 x=8"),
        ("{two()}", "2 1=1 2=2"),
        ("{two(), two()}", "3 1=1 2=1 3=2"),
        ("{(two())}", "1 1=1"),
        ("{two(), }", "2 1=1 2=2"),
        ("{two(), x = 1}", "1 1=1 x=1"),
        ("{two(), [9] = 1}", "1 1=1 9=1"),
        ("{none(), 5}", "2 2=5"),
        ("{5, none()}", "1 1=5"),
        ("{holes()}", "3 1=1 3=3"),
        ("{x = 1, ['x'] = 2}", "0 x=2"),
    ],
)
def test_table_constructors_give_their_tables(constructor: str, text: str) -> None:
    outside = (
        f"{PRINT} function two() return 1, 2 end function none() end"
        " function holes() return 1, nil, 3, nil end"
    )
    result = outcome(f"return text({constructor})", returns="string", outside=outside)
    assert result.output[64:].rstrip(b"\x00").decode() == text


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ("local x = nil x.y = 1", "only tables have fields, not nil"),
        ("local x = 'a' return x.y", "only tables have fields, not string"),
        ("local x = {} x[nil] = 1", "keys are strings and numbers, not nil"),
        ("local x = {} x[{}] = 1", "keys are strings and numbers, not table"),
        ("local x = {} x[true] = 1", "keys are strings and numbers, not boolean"),
        ("return #5", "a string expected, not number"),
        ("for x in pairs(5) do end", "a table expected, not number"),
        ("table.insert({}, 3, 1)", "the list has no such place"),
        ("table.insert({}, nil)", "nil can't be inserted"),
        ("table.remove({1}, 3)", "the list has no such place"),
        ("table.sort({1, nil, 2})", "a list with holes can't be sorted"),
        ("table.sort({1, 'a'})", "string and number can't be compared"),
        ("table.concat({{}})", "a string or a number expected, not table"),
    ],
)
def test_mistakes_with_tables_revert_with_their_reasons(body: str, reason: str) -> None:
    assert outcome(body).reason == f"line 2: {reason}"


def test_a_list_can_change_while_it_is_read() -> None:
    body = "local t, s = {1, 2, 3, x = 1, y = 1}, '' for k in pairs(t) do s = s .. k t[2] = nil t.y = nil end"
    assert evaluate("s", body, returns="string") == b"13x"
    body = "local t = {1} for i, v in ipairs(t) do if i < 5 then t[i + 1] = v + 1 end end"
    assert evaluate("#t", body) == 5


def test_an_item_that_was_deleted_is_nil() -> None:
    body = "local t = {1, 2, 3} t[2] = nil t.x = 1 t.x = nil"
    assert evaluate("t[2] == nil and t.x == nil and #t == 3", body, returns="bool") is True
