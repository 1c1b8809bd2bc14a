"""Submits a transaction over the REST API, and retries until the outcome is known.

  python3 submit.py http://127.0.0.1:8080 mychannel payment-17 'pay 5 to alice'

Store the id with your own record before you submit. A retry with the same id and payload never
creates a second transaction, even after a crash. Set CAIRN_TOKEN if the gateway requires a token.
"""
import contextlib
import http.client
import json
import os
import random
import ssl
import sys
import time
import urllib.error
import urllib.parse
import urllib.request


class Rejected(Exception):
    """The request is invalid or not allowed, so repeating it does not help."""


class OutcomeUnknown(Exception):
    """The transaction may be committed. Submit it again later with the same id."""


class NoRedirects(urllib.request.HTTPRedirectHandler):
    """urllib would follow a redirect with a GET, which looks up the id and submits nothing."""

    def redirect_request(self, *args):
        return None


opener = urllib.request.build_opener(NoRedirects)


def is_local_mistake(error):
    """Detects a malformed URL, an untrusted certificate, or HTTPS on a port without TLS."""
    cause = getattr(error, "reason", error)
    if isinstance(cause, ssl.SSLError):
        return cause.reason in ("CERTIFICATE_VERIFY_FAILED", "WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE")
    # urllib gives a text instead of an exception as the reason if it cannot use the URL.
    is_bad_url = type(error) is urllib.error.URLError and isinstance(cause, str)
    return is_bad_url or isinstance(error, http.client.InvalidURL)


def post(request):
    """Returns the JSON reply. A network failure or a proxy's reply becomes an error reply."""
    try:
        try:
            response = opener.open(request, timeout=15)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            body = response.read()
    except (OSError, http.client.HTTPException) as error:
        if is_local_mistake(error):
            raise ValueError(f"Cannot use {request.full_url}: {error}") from error
        return {"error": {"retryable": True, "message": f"No reply from {request.host}: {error}."}}
    if 300 <= response.status < 400:
        message = f"{request.host} redirects to {response.headers['Location']}."
        if response.status in (301, 308):
            raise ValueError(f"Cannot use {request.full_url}: {message} Correct the URL, and keep the id.")
        return {"error": {"retryable": True, "message": message}}
    with contextlib.suppress(ValueError, KeyError, TypeError):
        reply = json.loads(body)
        # A lookup also has status 200, but only a receipt has "duplicate".
        if (reply["status"] == 200 and "duplicate" in reply) or "retryable" in reply["error"]:
            return reply
    message = f"{request.host} returned HTTP {response.status} without a receipt: {body[:200]!r}."
    if response.status == 413:
        return {"error": {"retryable": False, "code": "TRANSACTION_TOO_LARGE", "message": message}}
    return {"error": {"retryable": True, "message": message}}


def submit(url, channel, transaction_id, payload, timeout_seconds=60):
    """Returns the receipt. The payload is bytes."""
    if not transaction_id:
        raise ValueError("A safe retry needs an id.")
    if not isinstance(payload, (bytes, bytearray, memoryview)):
        raise TypeError(f"The payload must be bytes, not {type(payload).__name__}. Encode it first.")
    query = urllib.parse.urlencode({"id": transaction_id})
    request = urllib.request.Request(f"{url}/v1/channels/{channel}/transactions?{query}", payload)
    token = os.environ.get("CAIRN_TOKEN", "").strip()
    if token:
        request.add_header("Authorization", f"Bearer {token}")
    deadline = time.monotonic() + timeout_seconds
    while True:
        reply = post(request)
        error = reply.get("error")
        if error is None:
            return reply
        # A channel whose members are all down looks like a wrong name, so keep trying.
        if not error["retryable"] and error.get("cause") != "CHANNEL_NOT_FOUND":
            if error["code"] == "OUTCOME_UNKNOWN":
                raise OutcomeUnknown(error["message"])
            raise Rejected(f"{error['code']}: {error['message']}")
        if time.monotonic() > deadline:
            raise OutcomeUnknown(f"{error['message']} Submit {transaction_id} again later.")
        time.sleep(error.get("retryAfterMs", 500) / 1000 * random.uniform(1, 2))


if __name__ == "__main__":
    url, channel, transaction_id, text = sys.argv[1:]
    try:
        receipt = submit(url, channel, transaction_id, text.encode())
    except (Rejected, OutcomeUnknown, ValueError) as error:
        sys.exit(f"{type(error).__name__}: {error}")
    print(f"{receipt['id']} is transaction {receipt['index']} of block {receipt['block']}")
