"""Stands in for the package registries in publish-test.sh: accepts every upload, and prints its credentials, path and size.

usage: upload_recorder.py PORT
"""

import sys
from http.server import BaseHTTPRequestHandler, HTTPServer


class Recorder(BaseHTTPRequestHandler):
    def respond(self, status: int) -> None:
        self.send_response(status)
        self.send_header("WWW-Authenticate", 'Basic realm="test"')
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"{}")

    def do_GET(self) -> None:
        self.respond(404)

    def do_PUT(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if credentials := self.headers["Authorization"]:
            print(credentials, self.path, len(body), flush=True)
        self.respond(200 if credentials else 401)

    do_POST = do_PUT


if __name__ == "__main__":
    HTTPServer(("127.0.0.1", int(sys.argv[1])), Recorder).serve_forever()
