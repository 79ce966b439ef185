"""A connection keeps only a limited number of the bytes that follow a running request."""

import asyncio
from unittest.mock import Mock

import pytest

from cluster.gateway.port.http_connection import HttpConnection
from cluster.limits import HTTP_READ_BYTES
from quarkparsec.jsonrpc.limits import SMALL_RESPONSE_BYTES_MAX
from quarkparsec.jsonrpc.plain_http import PlainHead


async def computing(_connection):
    await asyncio.Event().wait()


async def unread(connection):
    connection.pause_writing()
    await connection.send(b"head", b"answer")


async def between_pieces(connection):
    await connection.send(b"head", b"piece")
    await asyncio.Event().wait()


def receive(connection, data):
    for start in range(0, len(data), HTTP_READ_BYTES):
        piece = data[start : start + HTTP_READ_BYTES]
        connection.get_buffer(-1)[: len(piece)] = piece
        connection.buffer_updated(len(piece))


@pytest.mark.parametrize("answer", [computing, unread, between_pieces])
def test_a_client_that_keeps_sending_is_paused_at_any_stage_of_its_answer(answer):
    async def scene():
        port = Mock(read_buffer=memoryview(bytearray(HTTP_READ_BYTES)), extra_wait_ms=0)
        port.recognise.return_value = PlainHead(2, b"")
        port.serve.side_effect = lambda connection, *_: answer(connection)
        transport = Mock(asyncio.Transport)
        transport.get_extra_info.return_value = "127.0.0.1", 1
        transport.is_closing.return_value = False
        connection = HttpConnection(port)
        connection.connection_made(transport)
        receive(connection, b"POST / HTTP/1.1\r\n\r\n{}")
        await asyncio.sleep(0)
        assert port.serve.called
        receive(connection, bytes(SMALL_RESPONSE_BYTES_MAX))
        assert not transport.pause_reading.called
        receive(connection, bytes(1))
        assert transport.pause_reading.called
        connection.connection_lost(None)

    asyncio.run(scene())
