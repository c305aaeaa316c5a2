"""Forwards ports on loopback: proxy.py FROM:TO...

It fails the first Produce request with each value FIRST-name as a broker does that is not yet the leader, and lets the
next request pass. It prints a line for each OUT_OF_ORDER_SEQUENCE_NUMBER that a broker returns.
"""
import asyncio
import re
import sys

PRODUCE = b"\0\0"
CORRUPT_MESSAGE, NOT_LEADER_OR_FOLLOWER, OUT_OF_ORDER_SEQUENCE_NUMBER = 2, 6, 45
failed_values = set()


def rejection(code):
    """Returns how a Produce response begins for partition 0: its number, the error code and no offset."""
    return bytes(4) + code.to_bytes(2, "big") + b"\xff" * 8


async def read(reader):
    return await reader.readexactly(int.from_bytes(await reader.readexactly(4), "big"))


def write(writer, frame):
    writer.write(len(frame).to_bytes(4, "big") + frame)


async def forward(port, from_client, to_client):
    produces = {}  # by correlation id: whether the request is to fail
    overtaken = asyncio.Event()

    async def requests():
        while frame := await read(from_client):
            if frame.startswith(PRODUCE):
                first = re.search(rb"FIRST-[a-z-]+", frame)
                fails = produces[frame[4:8]] = bool(first) and first[0] not in failed_values
                if fails:
                    failed_values.add(first[0])
                    frame = frame.replace(b"FIRST", b"first")  # The broker rejects the checksum, and stores nothing.
                    overtaken.clear()
                else:
                    overtaken.set()
            write(to_broker, frame)

    async def responses():
        while frame := await read(from_broker):
            fails = produces.pop(frame[:4], None)
            if fails:
                frame = frame.replace(rejection(CORRUPT_MESSAGE), rejection(NOT_LEADER_OR_FOLLOWER))
                await asyncio.wait([asyncio.create_task(overtaken.wait())], timeout=5)  # Some clients send no second one.
            if fails is not None and rejection(OUT_OF_ORDER_SEQUENCE_NUMBER) in frame:
                print("out of order", flush=True)
            write(to_client, frame)

    try:
        from_broker, to_broker = await asyncio.open_connection("127.0.0.1", port)
    except OSError:
        return to_client.close()
    directions = [asyncio.create_task(requests()), asyncio.create_task(responses())]
    await asyncio.wait(directions, return_when=asyncio.FIRST_COMPLETED)
    to_client.close()
    to_broker.close()
    await asyncio.gather(*directions, return_exceptions=True)


async def main():
    for pair in sys.argv[1:]:
        source, target = map(int, pair.split(":"))
        await asyncio.start_server(lambda *client, port=target: forward(port, *client), "127.0.0.1", source)
    await asyncio.Future()


asyncio.run(main())
