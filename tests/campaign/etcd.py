"""A client of etcd's JSON gateway."""

import base64
import http.client
import json
from contextlib import closing
from urllib.parse import urlsplit

from campaign.kube import Object, Unreachable


def key(name: str) -> str:
    """A key, as requests spell it."""
    return base64.b64encode(name.encode()).decode()


def call(url: str, method: str, **request: object) -> Object:
    """The answer to one request."""
    try:
        with closing(http.client.HTTPConnection(urlsplit(url).netloc, timeout=5)) as connection:
            connection.request("POST", f"/v3/{method}", json.dumps(request))
            response = connection.getresponse()
            text = response.read()
    except (OSError, http.client.HTTPException) as error:
        raise Unreachable(str(error)) from error
    if response.status != 200:
        raise Unreachable(f"{response.status}: {text[:200]!r}")
    answer: Object = json.loads(text.splitlines()[0])
    return answer
