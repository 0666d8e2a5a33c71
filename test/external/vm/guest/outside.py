"""Stands in for Let's Encrypt, an S3 store and ntfy. It runs in a network namespace of its own."""

import asyncio
import json
import ssl
import subprocess
import sys
import threading
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

SERVER = "203.0.113.1"
WEB = "203.0.113.10"
STORE = "203.0.113.11"
AUTHORITY = "acme-v02.api.letsencrypt.org"
NAMES = {AUTHORITY: WEB, "ntfy.sh": WEB, "s3.example.org": STORE}
S3_PORT = 8333


class Web(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        """Pebble has its directory at another path than Let's Encrypt."""
        trust = ssl.create_default_context(cafile="cert.pem")
        self.respond(urllib.request.urlopen(f"https://{AUTHORITY}:14000/dir", context=trust).read())

    def do_POST(self) -> None:
        message = self.rfile.read(int(self.headers["content-length"])).decode()
        with Path("messages").open("a") as messages:
            messages.write(f"{self.path} {message}\n")
        self.respond(b"{}")

    def respond(self, body: bytes) -> None:
        self.send_response(200)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        while chunk := await reader.read(65536):
            writer.write(chunk)
            await writer.drain()
    finally:
        writer.close()


async def serve_store(context: ssl.SSLContext) -> None:
    async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        store_reader, store_writer = await asyncio.open_connection("127.0.0.1", S3_PORT)
        await asyncio.gather(copy(reader, store_writer), copy(store_reader, writer), return_exceptions=True)

    await (await asyncio.start_server(forward, STORE, 443, ssl=context)).serve_forever()


def main() -> None:
    pebble = {
        "listenAddress": f"{WEB}:14000",
        "managementListenAddress": f"{WEB}:15000",
        "certificate": "cert.pem",
        "privateKey": "key.pem",
        "httpPort": 80,
        "tlsPort": 443,
    }
    keys = {"accessKey": "KEY", "secretKey": "SECRET"}
    identity = {"name": "test", "credentials": [keys], "actions": ["Admin", "Read", "Write", "List"]}
    Path("pebble.json").write_text(json.dumps({"pebble": pebble}))
    Path("s3.json").write_text(json.dumps({"identities": [identity]}))
    Path("store").mkdir()
    for command in [
        f"pebble-challtestsrv -defaultIPv4 {SERVER} -defaultIPv6= -http01= -https01= -tlsalpn01=",
        "env PEBBLE_VA_NOSLEEP=1 pebble -config pebble.json -dnsserver 127.0.0.1:8053",
        f"{sys.argv[1]} server -dir=store -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false"
        " -volume.max=100 -master.volumeSizeLimitMB=64 -s3 -s3.config=s3.json -s3.port.iceberg=0",
    ]:
        subprocess.Popen(command.split())
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("cert.pem", "key.pem")
    web = ThreadingHTTPServer((WEB, 443), Web)
    web.socket = context.wrap_socket(web.socket, server_side=True)
    threading.Thread(target=web.serve_forever).start()
    asyncio.run(serve_store(context))


if __name__ == "__main__":
    main()
