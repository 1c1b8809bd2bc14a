"""Submits a transaction over the REST API, and retries until the outcome is known.

  python3 submit.py http://127.0.0.1:8080 mychannel payment-17 'pay 5 to alice' [CHANNEL_ID [SEED_FILE]]

Store the id with your own record before you submit. A retry with the same id and payload never
creates a second transaction, even after a crash. Set CAIRN_TOKEN if the gateway requires a token.

With a writer's seed file, the transaction is signed. Only that needs PyNaCl (Debian: python3-nacl).
To commit several transactions together, import this file and call submit_atomic.
"""
import base64
import binascii
import contextlib
import hashlib
import http.client
import json
import os
import random
import re
import ssl
import sys
import time
import urllib.error
import urllib.parse
import urllib.request


class Rejected(Exception):
    """The request is invalid or not allowed, so repeating it does not help."""

    def __init__(self, message, conflicts=(), cause=None):
        super().__init__(message)
        # The code of the underlying error, if the gateway reported one.
        self.cause = cause
        # After BATCH_CONFLICT, these are the ids and versions that are already taken.
        self.conflicts = list(conflicts)


class OutcomeUnknown(Exception):
    """The transaction may be committed. Submit it again later with the same id."""

    def __init__(self, message, cause=None):
        super().__init__(message if cause is None else f"{message} Cause: {cause}.")
        # The last reason that the gateway reported, such as NO_LEADER or FROZEN, or None.
        self.cause = cause


class NoRedirects(urllib.request.HTTPRedirectHandler):
    """urllib would follow a redirect with a GET, which looks up the id and submits nothing."""

    def redirect_request(self, *args):
        return None


class NoLocalProxy(urllib.request.ProxyHandler):
    """urllib would send requests for this machine to HTTP_PROXY, which cannot deliver them."""

    def proxy_open(self, request, *args):
        host = urllib.parse.urlsplit(request.full_url).hostname or ""
        return None if re.fullmatch(r"localhost|127(\.\d+){3}|::1", host) else super().proxy_open(request, *args)


opener = urllib.request.build_opener(NoRedirects, NoLocalProxy)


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
        # A lookup also has status 200, but only a receipt has "duplicate". A batch returns "receipts".
        if (reply["status"] == 200 and ("duplicate" in reply or "receipts" in reply)) or "retryable" in reply["error"]:
            return reply
    message = f"{request.host} returned HTTP {response.status} without a receipt: {body[:200]!r}."
    if response.status == 413:
        return {"error": {"retryable": False, "code": "TRANSACTION_TOO_LARGE", "message": message}}
    return {"error": {"retryable": True, "message": message}}


def with_checksum(data):
    """Appends the CRC-16/XMODEM that ends every NATS key."""
    return data + binascii.crc_hqx(data, 0).to_bytes(2, "little")


def read_author(seed_file):
    """Returns the signing key in a seed file, such as billing.signing.nk from `cairn user add`."""
    from nacl.signing import SigningKey

    with open(seed_file, encoding="latin-1") as file:
        # An editor may have added a byte order mark, or saved the file as UTF-16.
        text = re.sub("[^A-Z2-7]", "", file.read())
    data = base64.b32decode(text + "======") if re.fullmatch("SU.{56}", text) else b""
    if data != with_checksum(data[:34]):
        raise ValueError(f"{seed_file} does not contain a valid seed, which has 58 characters and starts with SU.")
    return SigningKey(data[2:34])


def sign(author, channel_id, transaction_id, payload):
    """Returns the public key and the signature, as specified under "Signatures" in docs/reference/format.md."""
    if channel_id is None:
        raise ValueError("A signature covers the channel id, so pass channel_id together with author.")
    if not re.fullmatch("[!-~]{1,64}", transaction_id):
        raise ValueError(f"The id {transaction_id!r} must be 1 to 64 printable ASCII characters without spaces.")
    public_key = bytes(author.verify_key)
    unsigned = bytes([1, 0, len(transaction_id)]) + transaction_id.encode() + payload
    leaf_hash = hashlib.sha256(b"\0" + unsigned).digest()
    message = b"cairn-transaction-v1\0" + bytes.fromhex(channel_id) + public_key + leaf_hash
    return base64.b32encode(with_checksum(b"\xa0" + public_key)).decode(), author.sign(message).signature.hex()


def require_bytes(payload):
    if not isinstance(payload, (bytes, bytearray, memoryview)):
        raise TypeError(f"The payload must be bytes, not {type(payload).__name__}. Encode it first.")


def channel_headers(channel_id):
    if channel_id is not None and not re.fullmatch("[0-9a-f]{64}", channel_id):
        raise ValueError(f"The channel id {channel_id!r} must be 64 lowercase hexadecimal characters.")
    return {} if channel_id is None else {"Cairn-Channel-Id": channel_id}


def submit(url, channel, transaction_id, payload, timeout_seconds=60, *, channel_id=None, author=None):
    """Returns the receipt. The payload is bytes, the channel id is hexadecimal, and the author is from read_author."""
    if not transaction_id:
        raise ValueError("A safe retry needs an id.")
    require_bytes(payload)
    headers = channel_headers(channel_id)
    if author is not None:
        headers["Cairn-Author"], headers["Cairn-Signature"] = sign(author, channel_id, transaction_id, payload)
    query = urllib.parse.urlencode({"id": transaction_id})
    request = urllib.request.Request(f"{url}/v1/channels/{channel}/transactions?{query}", payload, headers)
    return post_until_decided(request, transaction_id, timeout_seconds)


def submit_atomic(url, channel, items, timeout_seconds=60, *, channel_id=None, author=None):
    """Commits all items or none, and returns their receipts. The author signs each item.

    submit_atomic(url, "mychannel", [
        {"id": "payment-17", "payload": b'{"from":"account-7","to":"account-9","amount":30}'},
        {"key": "account-7", "after": 11, "payload": b'{"amount":-30,"balance":70}'},
        {"key": "account-9", "after": 4, "payload": b'{"amount":30,"balance":55}'},
    ], channel_id=channel_id, author=read_author("billing.signing.nk"))
    """
    headers = {**channel_headers(channel_id), "Content-Type": "application/json"}
    transactions = []
    for item in items:
        require_bytes(item.get("payload"))
        is_version = "key" in item and type(item.get("after")) is int
        if is_version == ("id" in item):
            raise ValueError('Each item needs either "id", or "key" and an integer "after".')
        transaction = {**item, "payload": base64.b64encode(item["payload"]).decode()}
        if author is not None:
            # The signature covers the id of the new version.
            transaction_id = f"{item['key']}@{item['after'] + 1}" if is_version else item["id"]
            transaction["author"], transaction["signature"] = sign(author, channel_id, transaction_id, item["payload"])
        transactions.append(transaction)
    body = json.dumps({"transactions": transactions}).encode()
    request = urllib.request.Request(f"{url}/v1/channels/{channel}/atomic-batches", body, headers)
    return post_until_decided(request, "the same batch", timeout_seconds)["receipts"]


def post_until_decided(request, description, timeout_seconds):
    """Repeats the request until it is committed or rejected."""
    token = os.environ.get("CAIRN_TOKEN", "").strip()
    if token:
        request.add_header("Authorization", f"Bearer {token}")
    deadline = time.monotonic() + timeout_seconds
    cause = None
    while True:
        reply = post(request)
        error = reply.get("error")
        if error is None:
            return reply
        # A network failure has no code, and must not hide the reason of an earlier attempt.
        code = error.get("code")
        cause = error.get("cause") or (code if code != "OUTCOME_UNKNOWN" else None) or cause
        # A channel whose members are all down looks like a wrong name, so keep trying.
        if not error["retryable"] and error.get("cause") != "CHANNEL_NOT_FOUND":
            if error["code"] == "OUTCOME_UNKNOWN":
                raise OutcomeUnknown(error["message"], cause)
            raise Rejected(f"{error['code']}: {error['message']}", error.get("conflicts", ()), error.get("cause"))
        if time.monotonic() > deadline:
            raise OutcomeUnknown(f"{error['message']} Submit {description} again later.", cause)
        time.sleep(error.get("retryAfterMs", 500) / 1000 * random.uniform(1, 2))


if __name__ == "__main__":
    if not 5 <= len(sys.argv) <= 7:
        sys.exit(__doc__)
    url, channel, transaction_id, text, channel_id, seed_file = (sys.argv[1:] + [None, None])[:6]
    try:
        author = None if seed_file is None else read_author(seed_file)
        receipt = submit(url, channel, transaction_id, text.encode(), channel_id=channel_id, author=author)
    except (Rejected, OutcomeUnknown, ValueError, OSError) as error:
        sys.exit(f"{type(error).__name__}: {error}")
    print(f"{receipt['id']} is transaction {receipt['index']} of block {receipt['block']}")
