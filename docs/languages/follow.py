"""Copies a channel's transactions into SQLite exactly once, even if it is killed and restarted.

  python3 follow.py http://127.0.0.1:8080 mychannel accounts.db account-

The last argument is an optional key prefix. Each event's rows and position are saved in one
database transaction. Set CAIRN_TOKEN if the gateway requires a token.
"""
import base64
import http.client
import json
import os
import random
import re
import sqlite3
import ssl
import sys
import time
import urllib.error
import urllib.parse
import urllib.request

SCHEMA = """
CREATE TABLE IF NOT EXISTS transactions (id TEXT PRIMARY KEY, key TEXT, version INTEGER, payload BLOB);
CREATE TABLE IF NOT EXISTS positions (source TEXT PRIMARY KEY, event_id TEXT);
CREATE TABLE IF NOT EXISTS channels (name TEXT PRIMARY KEY, id TEXT);
"""


class Rejected(Exception):
    """The stream cannot continue, for example because the channel was re-created."""


class NoRedirects(urllib.request.HTTPRedirectHandler):
    """urllib would send the token to the target of a redirect, even on another host."""

    def redirect_request(self, *args):
        return None


class NoLocalProxy(urllib.request.ProxyHandler):
    """urllib would send requests for this machine to HTTP_PROXY, which cannot deliver them."""

    def proxy_open(self, request, *args):
        host = urllib.parse.urlsplit(request.full_url).hostname or ""
        return None if re.fullmatch(r"localhost|127(\.\d+){3}|::1", host) else super().proxy_open(request, *args)


opener = urllib.request.build_opener(NoRedirects, NoLocalProxy)


def report(reply):
    """Raises a permanent error, and prints the reason for a temporary error."""
    error = reply["error"]
    if not error["retryable"]:
        raise Rejected(f"{error['code']}: {error['message']}")
    if "message" in error:
        print(error["message"], file=sys.stderr)


def is_local_mistake(error):
    """Detects a malformed URL, an untrusted certificate, or HTTPS on a port without TLS."""
    cause = getattr(error, "reason", error)
    if isinstance(cause, ssl.SSLError):
        return cause.reason in ("CERTIFICATE_VERIFY_FAILED", "WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE")
    # urllib gives a text instead of an exception as the reason if it cannot use the URL.
    is_bad_url = type(error) is urllib.error.URLError and isinstance(cause, str)
    return is_bad_url or isinstance(error, http.client.InvalidURL)


def connect(url, last_event_id, channel_id):
    request = urllib.request.Request(url, headers={"Last-Event-ID": last_event_id})
    # Without the id, a channel whose members are all down would look like a wrong name.
    if channel_id:
        request.add_header("Cairn-Channel-Id", channel_id)
    token = os.environ.get("CAIRN_TOKEN", "").strip()
    if token:
        request.add_header("Authorization", f"Bearer {token}")
    try:
        # The gateway sends a comment every 5 seconds, so a long silence means a dead connection.
        response = opener.open(request, timeout=30)
    except urllib.error.HTTPError as error:
        if 300 <= error.code < 400:
            message = f"{request.host} redirects to {error.headers['Location']}."
            if error.code in (301, 308):
                raise Rejected(f"Cannot use {url}: {message} Correct the URL.") from error
            raise http.client.HTTPException(message) from error
        # A proxy may reply instead of the gateway.
        if error.headers.get_content_type() == "application/json":
            report({"error": {"retryable": True}, **json.load(error)})
        raise
    # A proxy may return a login page, which would look like a stream without events.
    content_type = response.headers.get_content_type()
    if content_type != "text/event-stream":
        response.close()
        raise http.client.HTTPException(f"{response.url} returned {content_type} instead of an event stream")
    return response


def read_events(response):
    """Yields the fields of each event. Discards an event that a lost connection cuts short."""
    fields = {}
    for line in response:
        if line == b"\n":
            yield fields
            fields = {}
        else:
            name, _, value = line.decode(errors="replace").rstrip("\n").partition(": ")
            fields[name] = value


def follow(url, last_event_id, channel_id):
    """Yields the id, channel id and transactions of each event, and reconnects after any outage."""
    while True:
        try:
            with connect(url, last_event_id, channel_id) as response:
                for event in read_events(response):
                    if event.get("event") == "waiting":
                        print("Waiting: {code}: {message}".format(**json.loads(event["data"])["error"]), file=sys.stderr)
                    if event.get("event") == "ended":
                        report(json.loads(event["data"]))
                    if event.get("event") == "transactions":
                        data = json.loads(event["data"])
                        last_event_id, channel_id = event["id"], data["position"]["channelId"]
                        yield last_event_id, channel_id, data["transactions"]
        except (OSError, http.client.HTTPException) as error:
            if is_local_mistake(error):
                raise Rejected(f"Cannot use {url}: {error}") from error
            print(f"Reconnecting: {error}", file=sys.stderr)
        time.sleep(random.uniform(0.5, 1.5))


def main(gateway, channel, path, key_prefix=None):
    query = {"from": "oldest"} if key_prefix is None else {"from": "oldest", "keyPrefix": key_prefix}
    # A position is valid only for the filter with which it was reached.
    source = f"/v1/channels/{channel}/transaction-events?{urllib.parse.urlencode(query)}"
    database = sqlite3.connect(path)
    database.executescript(SCHEMA)
    saved = database.execute("SELECT event_id, source FROM positions").fetchone()
    if saved and saved[1] != source:
        raise Rejected(f"{path} is a copy of {saved[1]}. Use a new database for another filter.")
    known = database.execute("SELECT id FROM channels").fetchone()
    events = follow(gateway + source, saved[0] if saved else "", known[0] if known else None)
    for event_id, channel_id, transactions in events:
        with database:
            for each in transactions:
                row = [each["id"], each.get("key"), each.get("version"), base64.b64decode(each["payload"])]
                database.execute("INSERT INTO transactions VALUES (?, ?, ?, ?)", row)
            database.execute("REPLACE INTO positions VALUES (?, ?)", [source, event_id])
            database.execute("INSERT OR IGNORE INTO channels VALUES (?, ?)", [channel, channel_id])
        for each in transactions:
            print(f"saved {each['id']} of block {each['block']}", flush=True)


if __name__ == "__main__":
    if len(sys.argv) not in (4, 5) or not sys.argv[1].startswith(("http://", "https://")):
        sys.exit(__doc__)
    try:
        main(*sys.argv[1:])
    except Rejected as error:
        sys.exit(f"Rejected: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
