"""As much of a client of the API server as the campaign needs. It knows nothing of fencedlock."""

import base64
import http.client
import json
import ssl
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

Object = dict[str, Any]
NAMESPACE = "campaign"


class Unreachable(Exception):
    """Nobody knows whether the request took effect."""


class Refused(Exception):
    """The API server's answer was an error: the request had no effect."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(f"{code}: {message}")
        self.code = code


def path_of(kind: str, name: str = "", namespace: str = NAMESPACE) -> str:
    """The path of an object, or of all of a kind."""
    groups = {
        "leases": "/apis/coordination.k8s.io/v1",
        "roles": "/apis/rbac.authorization.k8s.io/v1",
        "rolebindings": "/apis/rbac.authorization.k8s.io/v1",
        "fencedlocks": "/apis/fencedlock.dev/v1alpha1",
        "writeboundaries": "/apis/fencedlock.dev/v1alpha1",
    }
    return f"{groups.get(kind, '/api/v1')}/namespaces/{namespace}/{kind}" + (f"/{name}" if name else "")


class Kube:
    """A client with one connection, for one thread. `config` is a kubeconfig in JSON."""

    def __init__(self, config: Path, timeout: float = 5) -> None:
        said = json.loads(config.read_text())
        cluster, user = said["clusters"][0]["cluster"], said["users"][0]["user"]
        self._tls = ssl.create_default_context(cadata=base64.b64decode(cluster["certificate-authority-data"]).decode())
        self._headers = {"Accept": "application/json"}
        if "token" in user:
            self._headers["Authorization"] = f"Bearer {user['token']}"
        else:
            with tempfile.NamedTemporaryFile() as both:
                both.write(base64.b64decode(user["client-certificate-data"]) + b"\n" + base64.b64decode(user["client-key-data"]))
                both.flush()
                self._tls.load_cert_chain(both.name)
        self._server = urlsplit(cluster["server"]).netloc
        self._timeout = timeout
        self._connection: http.client.HTTPSConnection | None = None
        self._is_used = False

    def _send(self, method: str, path: str, body: object, kind: str) -> http.client.HTTPResponse:
        self._connection = self._connection or http.client.HTTPSConnection(self._server, timeout=self._timeout, context=self._tls)
        data = None if body is None else json.dumps(body)
        self._connection.request(method, path, data, self._headers | {"Content-Type": kind})
        return self._connection.getresponse()

    def close(self) -> None:
        if self._connection:
            self._connection.close()
        self._connection = None

    def call(self, method: str, path: str, body: object = None, kind: str = "application/json") -> Object:
        """The answer to a request."""
        try:
            answer = self._send(method, path, body, kind)
            text = answer.read()
        except (OSError, http.client.HTTPException) as error:
            was_used, self._is_used = self._is_used, False
            self.close()
            if was_used and method == "GET":
                # The server may have closed the connection since it was used last.
                return self.call(method, path)
            raise Unreachable(str(error)) from error
        self._is_used = True
        if answer.status >= 500:
            raise Unreachable(f"{answer.status}: {text[:200]!r}")
        said: Object = json.loads(text)
        if answer.status >= 400:
            raise Refused(answer.status, str(said.get("message")))
        return said

    def merge(self, path: str, change: object) -> Object:
        """Changes some fields of an object."""
        return self.call("PATCH", path, change, "application/merge-patch+json")

    def follow(self, path: str) -> Iterator[Object]:
        """Every object of a kind, then each version of one that is written, until the connection ends."""
        try:
            listed = self.call("GET", path)
            yield from listed["items"]
            answer = self._send("GET", f"{path}?watch=1&resourceVersion={listed['metadata']['resourceVersion']}", None, "application/json")
            while line := answer.readline():
                event = json.loads(line)
                if event.get("type", "ERROR") == "ERROR":
                    return
                yield event["object"] | ({"deleted": True} if event["type"] == "DELETED" else {})
        except (OSError, http.client.HTTPException, ValueError) as error:
            raise Unreachable(str(error)) from error
        finally:
            self.close()
