"""Tests a web server's sandbox under the systemd unit, with cgroups and Debian's kernel."""

import json
import socket
import unittest

from support import CONFIG, deploy, request, restart

PORT = 81
SERVER = f"""import json, signal, socket, sys
from http.server import BaseHTTPRequestHandler, HTTPServer
signal.signal(signal.SIGTERM, lambda *_: (socket.create_connection(sink).sendall(b"flushed"), sys.exit()))
class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        global sink
        sink = tuple(json.loads(self.rfile.read(int(self.headers["content-length"])))["sink"])
        with open("page", "a") as page:
            page.write(" new")
        self.send_response(200)
        self.end_headers()
        self.wfile.write(open("page", "rb").read())
HTTPServer(("", {PORT}), Handler).serve_forever()
"""


class Servers(unittest.TestCase):
    def test_writable_code_private_port_and_graceful_stop(self) -> None:
        original = CONFIG.read_text()
        self.addCleanup(restart, original)
        restart(json.dumps({**json.loads(original), "allowNetwork": True}))
        files = {"server.py": SERVER, "page": "old"}
        settings = {"serve": "python3 server.py", "port": PORT, "network": True, "grace_seconds": 60}
        deployed = deploy("site", files, **settings, idle_timeout_seconds=20)
        self.assertEqual(deployed.get("warnings", []), [])
        with socket.create_server(("127.0.0.1", 0)) as sink:
            self.assertEqual(request("/functions/site/invoke", {"sink": sink.getsockname()}), "old new")
            self.assertRaises(ConnectionRefusedError, socket.create_connection, ("127.0.0.1", PORT))
            sink.settimeout(120)
            with sink.accept()[0] as flush:
                self.assertEqual(flush.recv(16), b"flushed")
