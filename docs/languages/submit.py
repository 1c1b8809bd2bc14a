"""Submits a transaction over the REST API, and retries until the outcome is known.

  python3 submit.py http://127.0.0.1:8080 mychannel payment-17 'pay 5 to alice'

Store the id with your own record before you submit. A retry with the same id and payload never
creates a second transaction, even after a crash. Set CAIRN_TOKEN if the gateway requires a token.
"""
import http.client
import json
import os
import random
import sys
import time
import urllib.error
import urllib.parse
import urllib.request


class Rejected(Exception):
    """The request is invalid or not allowed, so repeating it does not help."""


class OutcomeUnknown(Exception):
    """The transaction may be committed. Submit it again later with the same id."""


def post(request):
    """Returns the JSON reply, or None if the connection failed or a proxy replied instead."""
    try:
        try:
            response = urllib.request.urlopen(request, timeout=15)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            reply = json.load(response)
        return reply if reply["status"] == 200 or "retryable" in reply["error"] else None
    except (OSError, http.client.HTTPException, ValueError, KeyError, TypeError):
        return None


def submit(url, channel, transaction_id, payload, timeout_seconds=60):
    """Returns the receipt. The payload is bytes."""
    if not transaction_id:
        raise ValueError("A safe retry needs an id.")
    query = urllib.parse.urlencode({"id": transaction_id})
    request = urllib.request.Request(f"{url}/v1/channels/{channel}/transactions?{query}", payload)
    if "CAIRN_TOKEN" in os.environ:
        request.add_header("Authorization", f"Bearer {os.environ['CAIRN_TOKEN']}")
    deadline = time.monotonic() + timeout_seconds
    while True:
        reply = post(request) or {"error": {"retryable": True, "message": "No valid reply."}}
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
    except (Rejected, OutcomeUnknown) as error:
        sys.exit(f"{type(error).__name__}: {error}")
    print(f"{receipt['id']} is transaction {receipt['index']} of block {receipt['block']}")
