"""Every JSON text is read within limits of size, depth and number of values."""

import gzip
import json
import re
from pathlib import Path
from unittest.mock import patch

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.codec import json_text
from quarkparsec.codec.json_text import (
    USUAL_LIMITS,
    JsonLimits,
    JsonPastLimit,
    check_json,
    genesis_limits,
    read_exact_json,
    read_json,
    read_typed_json,
    unpacked_json,
)
from quarkparsec.codec.text import plain_json
from quarkparsec.errors import InvalidInput

ROOT = Path(__file__).parent.parent.parent
TEXTS = st.text() | st.text('[]{},"\\/*n')
JSON = st.recursive(
    st.none() | st.integers() | TEXTS,
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(TEXTS, inner, max_size=4),
    max_leaves=40,
)
READERS = (read_json, read_exact_json, lambda text, limits: read_typed_json(text, object, limits))


def measured(value):
    """The commas and opening brackets of a value, and its levels, the slow way."""
    if not isinstance(value, list | dict):
        return 0, 0
    inner = [measured(each) for each in (value.values() if isinstance(value, dict) else value)]
    depth = 1 + max((each[1] for each in inner), default=0)
    return max(1, len(inner)) + sum(each[0] for each in inner), depth


@pytest.mark.slow
@given(JSON, st.integers(1, 12), st.sampled_from([1, 2, 3, 7, 2**20]), st.booleans())
def test_each_limit_is_exact_wherever_the_pieces_end(value, levels, piece_bytes, is_ascii):
    for _ in range(levels):
        value = [value]
    text = json.dumps(value, ensure_ascii=is_ascii).encode(errors="replace")
    exact = JsonLimits(len(text), *measured(value))
    with patch.object(json_text, "_PIECE_BYTES", piece_bytes):
        check_json(text, exact)
        for name, reason in zip(exact._fields, ("bytes", "values", "levels"), strict=True):
            with pytest.raises(JsonPastLimit, match=reason):
                check_json(text, exact._replace(**{name: getattr(exact, name) - 1}))


@pytest.mark.parametrize("read", READERS)
def test_every_parser_is_behind_the_limits(read):
    assert read(b"[[1]]", JsonLimits(99, 99, 2)) == [[1]]
    with pytest.raises(JsonPastLimit):
        read(b"[[[1]]]", JsonLimits(99, 99, 2))


@pytest.mark.parametrize("read", READERS)
def test_a_long_text_that_is_cut_short_is_malformed_and_not_too_deep(read):
    with pytest.raises(ValueError, match=r"(?i)end of|expecting|truncated"):
        read(b"[" + b"[[1]]," * 10_000 + b"[[", USUAL_LIMITS)


def test_a_character_of_utf_16_that_looks_like_a_quote_hides_no_brackets():
    text = '["\u2200",' + "[" * 9 + "]" * 10
    with pytest.raises(JsonPastLimit):
        read_exact_json(text.encode("utf-16"), JsonLimits(99, 99, 9))


def test_the_deepest_file_that_a_release_has_read_is_read():
    text = b"[" * 516 + b"]" * 516
    assert read_exact_json(text, genesis_limits(text))


@given(JSON)
def test_comments_go_and_strings_stay(value):
    text = json.dumps(value).encode()
    assert plain_json(b'/* "[ */' + text + b'// "\n') == text + b"\n"


def test_a_compressed_text_may_be_as_long_as_its_limit():
    text = json.dumps(list(range(50_000))).encode()
    assert unpacked_json(gzip.compress(text) + b"\n", len(text)) == text
    with pytest.raises(InvalidInput, match="holds more than"):
        unpacked_json(gzip.compress(text), len(text) - 1)


def test_no_other_module_calls_a_parser():
    parser = re.compile(
        r"json\.(loads?|decode|Decoder|JSONDecoder)\b|\.json\(\)|receive_json"
        r"|from (or|msgspec\.)?json import .*(load|ecode)"
    )
    found = {
        str(path.relative_to(ROOT))
        for folder in ("quarkparsec", "cluster")
        for path in (ROOT / folder).rglob("*.py")
        if parser.search(path.read_text())
    }
    assert found == {"quarkparsec/codec/json_text.py"}
