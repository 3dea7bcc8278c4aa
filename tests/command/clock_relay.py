# SPDX-License-Identifier: Apache-2.0
"""clock_relay.py SOCKET NODE SECONDS: relays a node's Unix socket, and adds SECONDS to each reply to TIME."""

import asyncio
import sys


async def relay(socket: str, node: str, seconds: int) -> None:
    async def copy(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        before = (b"", b"")
        async for line in source:
            is_time = before == (b"*2\r\n", b"$10\r\n") and line.strip().isdigit()
            sink.write(b"%d\r\n" % (int(line) + seconds) if is_time else line)
            before = (before[1], line)
        sink.close()

    async def serve(from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        from_node, to_node = await asyncio.open_unix_connection(node)
        await asyncio.gather(copy(from_client, to_node), copy(from_node, to_client))

    server = await asyncio.start_unix_server(serve, socket)
    print("listening", flush=True)
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(relay(sys.argv[1], sys.argv[2], int(sys.argv[3])))
