"""All questions, and the encoding of questions and answers."""

from __future__ import annotations

from functools import cache
from typing import Any, Final, Union, get_type_hints

import msgspec

from quarkparsec.errors import MALFORMED, InvalidInput
from quarkparsec.questions.accounts import (
    Lend,
    Prove,
    ProveBeforeSplit,
    ReadAccount,
    ReadAccounts,
    ReadCode,
    ReadPendingNonce,
    ReadPurses,
    ReadPursesAtHome,
    ReadStorage,
)
from quarkparsec.questions.activity import ReadGlances, SumBalances
from quarkparsec.questions.blocks import (
    ReadBlock,
    ReadEntries,
    ReadOldestState,
    ReadReceipts,
    ReadSize,
    ReadTransaction,
)
from quarkparsec.questions.changes import FindNonce, ReadChanges
from quarkparsec.questions.pool import ReadPoolSize, ReadWaiting
from quarkparsec.questions.question import Question, Result
from quarkparsec.questions.shard import Shard

QUESTIONS: Final = (
    ReadAccount,
    ReadAccounts,
    ReadPurses,
    ReadPursesAtHome,
    ReadCode,
    ReadStorage,
    ReadPendingNonce,
    Lend,
    Prove,
    ProveBeforeSplit,
    ReadBlock,
    ReadEntries,
    ReadReceipts,
    ReadTransaction,
    ReadSize,
    ReadOldestState,
    ReadGlances,
    SumBalances,
    ReadPoolSize,
    ReadWaiting,
    ReadChanges,
    FindNonce,
)

_encoder: Final = msgspec.msgpack.Encoder()
_decoder: Final[msgspec.msgpack.Decoder[Question[Any, Any]]] = msgspec.msgpack.Decoder(
    Union[QUESTIONS]
)


def encode_question(question: Question[Any, Any]) -> bytes:
    """Encode a question."""
    return _encoder.encode(question)


def decode_question(encoded: bytes) -> Question[Any, Any]:
    """Read a question. Raises InvalidInput."""
    try:
        return _decoder.decode(encoded)
    except MALFORMED as error:
        raise InvalidInput(f"a malformed question: {error}") from error


def encode_answer(question: Question[Any, Any], shard: Shard) -> bytes:
    """Answer a question, and encode the answer. Raises the errors of `Question.answer`."""
    return _encoder.encode(question.answer(shard))


def read_answer(question: Question[Any, Result], encoded: bytes) -> Result:
    """Read an answer. Raises InvalidInput."""
    try:
        return question.read(_answer_decoder(type(question)).decode(encoded))
    except MALFORMED as error:
        raise InvalidInput(f"a malformed answer: {error}") from error


@cache
def _answer_decoder(kind: type[Question[Any, Any]]) -> msgspec.msgpack.Decoder[Any]:
    return msgspec.msgpack.Decoder(get_type_hints(kind.answer)["return"])
