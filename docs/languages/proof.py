#!/usr/bin/env python3
"""Verifies offline that a transaction is in a Cairn channel, from its proof and block 0.

  python3 proof.py payment-17.tlog-proof mychannel.genesis [mychannel.state]

The optional trusted state comes from `cairn channel info --state`. It prevents replaced keys from forging a proof.
Requires PyNaCl (Debian: python3-nacl). Numbered comments refer to the rules in docs/reference/format.md.
"""
import base64
import binascii
import hashlib
import json
import re
import sys
import unicodedata
from datetime import datetime, timedelta

from nacl.bindings import crypto_core_ed25519_is_valid_point
from nacl.exceptions import BadSignatureError
from nacl.signing import VerifyKey


def sha256(*parts):
    return hashlib.sha256(b"".join(parts)).digest()


def require(condition, message):
    if not condition:
        raise ValueError(message)


def text_of(data):
    """Decodes a file, even if an editor changed its encoding, line endings or trailing spaces."""
    text = data.decode("utf-16" if data[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig")
    lines = text.replace("\r\n", "\n").replace("\r", "\n").split("\n")
    return "\n".join(line.rstrip(" \t") for line in lines).strip("\n")


def bytes_in(text):
    data = base64.b64decode(text, validate=True)
    require(base64.b64encode(data).decode() == text, "the base64 is not canonical")
    return data


def number_in(text):
    require(re.fullmatch("0|[1-9][0-9]{0,15}", text) and int(text) < 2**53, f"{text[:20]} is not a number")
    return int(text)


class Reader:
    """Reads bytes sequentially."""

    def __init__(self, data):
        self.data = data

    def take(self, count):
        require(len(self.data) >= count, "the data ends too early")
        taken, self.data = self.data[:count], self.data[count:]
        return taken

    def number(self, count):
        return int.from_bytes(self.take(count), "big")


def root_of(leaf, index, size, path):
    """Computes the root from a leaf and its RFC 6962 inclusion proof."""
    last = size - 1
    require(index <= last, "the tree ends before the leaf")
    for sibling in path:
        require(last > 0 and len(sibling) == 32, "the path is too long")
        if index % 2 == 1 or index == last:
            leaf = sha256(b"\x01", sibling, leaf)
            while index % 2 == 0 and index > 0:
                index, last = index // 2, last // 2
        else:
            leaf = sha256(b"\x01", leaf, sibling)
        index, last = index // 2, last // 2
    require(last == 0, "the path is too short")
    return leaf


class Header:
    def __init__(self, data):
        read, self.hash = Reader(data), sha256(b"\x02", data)
        version, self.kind, self.channel_id = read.number(1), read.number(1), read.take(32)
        self.number, self.previous, self.root = read.number(8), read.take(32), read.take(32)
        self.count, self.body_length = read.number(4), read.number(4)
        self.time_ms = read.number(8)
        require(version == 1 and self.kind < 2 and self.count > 0, "this is not a block header")


class Transaction:
    def __init__(self, data):
        read = Reader(data)
        version, self.flags, length = read.number(1), read.number(1), read.number(1)
        self.id = read.take(length).decode("ascii")
        require(version == 1 and self.flags < 2, "this is not a transaction")
        require(re.fullmatch("[!-~]{1,64}", self.id), "the id of the transaction is not allowed")
        self.author, self.signature = read.take(32 * self.flags), read.take(64 * self.flags)
        self.payload = read.data
        require(self.payload, "the payload is empty")

    def signed_by(self, channel_id):
        """Returns the author's key, or None unless the transaction has a valid signature."""
        if not self.author or not crypto_core_ed25519_is_valid_point(self.author):
            return None
        leaf = sha256(bytes([0, 1, 0, len(self.id)]), self.id.encode(), self.payload)
        try:
            VerifyKey(self.author).verify(b"cairn-transaction-v1\0" + channel_id + self.author + leaf, self.signature)
        except BadSignatureError:
            return None
        key = b"\xa0" + self.author
        return base64.b32encode(key + binascii.crc_hqx(key, 0).to_bytes(2, "little")).decode()


def key_in(text):
    data = base64.b32decode(text)
    checksum = binascii.crc_hqx(data[:33], 0).to_bytes(2, "little")
    require(len(data) == 35 and data[0] == 0xA0 and data[33:] == checksum, f"{text} is not a key")
    require(crypto_core_ed25519_is_valid_point(data[1:33]), f"{text} is a weak key")
    return data[1:33]


class Voters:
    """The voters listed in a config block."""

    def __init__(self, block):
        self.header, body = Header(block[:142]), Reader(block[206:])
        leaf = body.take(4 + 1)[4:] + body.take(int.from_bytes(block[206:210], "big"))
        transaction, self.number = Transaction(leaf[1:]), self.header.number
        is_whole = not body.data and self.header.body_length == len(block) - 206 and leaf[0] == 0
        require(self.header.kind == 1 and self.header.count == 1 and is_whole, "this is not a config block")
        require(sha256(leaf) == self.header.root, "a config block does not match its header")
        is_config = transaction.id == f"config-{self.number}" and transaction.flags == 0
        require(is_config, "a config block contains another transaction")
        document = json.loads(transaction.payload)
        canonical = json.dumps(document, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
        require(canonical.encode() == transaction.payload, "a configuration is not canonical")
        # Version 1, in the oldest chains: a member is also the node.
        is_first = document.get("version") == 1
        self.config = document if is_first else document["config"]
        nodes = self.config["members" if is_first else "nodes"]
        voters = [node for node in nodes if (node["role"] == "voter" if is_first else node["votes"])]
        self.keys = [(f"cairn/{node['name']}", key_in(node["key"])) for node in voters]
        self.majority = len(self.keys) // 2 + 1

    def signers(self, checkpoint):
        """Returns the name and signing time of each voter that signed. An invalid signature is an error."""
        signed = {}
        for name, key in self.keys:
            line = checkpoint.signature_of(name, 4, key)
            if line is not None and key not in signed:
                time_s = int.from_bytes(line[:8], "big")
                message = f"cosignature/v1\ntime {time_s}\n{checkpoint.text}"
                VerifyKey(key).verify(message.encode(), line[8:])
                signed[key] = (name, time_s)
            line = checkpoint.signature_of(checkpoint.origin, 1, key)
            if line is not None:
                VerifyKey(key).verify(checkpoint.text.encode(), line)
        return list(signed.values())

    def is_majority(self, signers):
        return len(signers) >= self.majority


class Checkpoint:
    def __init__(self, text):
        body, _, signatures = text.partition("\n\n")
        self.text = body + "\n"
        self.origin, size, root = body.split("\n")
        self.size, self.root = number_in(size), bytes_in(root)
        self.lines = signatures.split("\n") if signatures else []
        self.signatures = []
        for line in self.lines:
            dash, name, signature = line.split(" ")
            require(dash == "\u2014", "a signature line does not start with an em dash")
            self.signatures.append((name, bytes_in(signature)))

    def signature_of(self, name, type, key):
        """Returns the bytes after the key id in this key's first signature line, or None."""
        start = sha256(name.encode(), b"\n", bytes([type]), key)[:4]
        lines = (data[4:] for signer, data in self.signatures if signer == name and data[:4] == start)
        return next(lines, None)


class Proof:
    """The parts of a .tlog-proof file."""

    def __init__(self, text):
        head, _, checkpoint = text.partition("\n\n")
        first, extra, index, *path = head.split("\n")
        is_proof = first == "c2sp.org/tlog-proof@v1" and extra[:6] == "extra " and index[:6] == "index "
        require(is_proof, "this is not a proof")
        self.extra, self.number = Reader(bytes_in(extra[6:])), number_in(index[6:])
        self.path, self.checkpoint = [bytes_in(line) for line in path], Checkpoint(checkpoint)
        self.kind, check = self.extra.number(1), self.extra.take(4)
        own = "".join(line + "\n" for line in self.checkpoint.lines if line.startswith("\u2014 cairn/"))
        require(sha256(self.extra.data, own.encode())[:4] == check, "the file was altered or damaged. Do not rely on it")

    def require_block(self, header):
        require(header.number == self.number, "the block has the wrong number")
        leaf = sha256(b"\x00", header.hash)
        found = root_of(leaf, self.number, self.checkpoint.size, self.path)
        require(found == self.checkpoint.root, "the checkpoint covers another block")


def certifiers(checkpoint, handovers, voters, origin, known):
    """Follows handovers from the trusted voters to the signers. `known` is the checkpoint of the trusted state.

    Returns the signatures, their voters, and the voters with the smallest majority (None for the state's own tree).
    """
    weakest = voters
    is_known = known is not None and known.size == checkpoint.size
    require(not is_known or known.root == checkpoint.root, "the proof contradicts your trusted state")  # 8
    while True:
        require(checkpoint.origin == origin, "the checkpoint belongs to another history")  # 9
        signed = voters.signers(checkpoint)
        if is_known or voters.is_majority(signed):  # 10, 11
            return signed, voters, None if is_known else weakest
        for text in handovers:
            handover = Proof(text_of(text))
            require(handover.kind == 2, "a handover contains no config block")  # 12
            later = Voters(handover.extra.data)
            handover.require_block(later.header)
            if later.number <= voters.number:
                continue
            require(handover.checkpoint.origin == origin, "a handover belongs to another history")
            if voters.is_majority(voters.signers(handover.checkpoint)):
                voters, weakest = later, later if later.majority < weakest.majority else weakest
                break
        else:
            raise ValueError(f"only {len(signed)} of {len(voters.keys)} voters signed")  # 13


def verify(text, genesis, state=None):
    """Returns a report of the facts that the proof establishes, or raises an error."""
    voters, known = Voters(genesis), None
    first, channel = voters.header, voters.config["channel"]
    origin = f"cairn/{channel}/{first.hash.hex()}"
    is_first = first.number == 0 and not any(first.channel_id + first.previous + genesis[142:206])
    require(is_first, "the second file is not block 0")  # 1
    if state is not None:
        state = json.loads(state)
        is_ours = state["version"] == 1 and state["channelId"] == first.hash.hex()
        require(is_ours, "the state belongs to another channel")
        if state["checkpoint"]:
            known = Checkpoint(text_of(state["checkpoint"].encode()))
            origin = known.origin
        voters = Voters(bytes_in(state["configBlock"])) if state["configBlock"] else voters
    proof = Proof(text)  # 2
    require(proof.kind == 1, "the proof is about a block, not about a transaction")  # 3
    read = proof.extra
    header, position = Header(read.take(142)), read.number(4)
    path = [read.take(32) for _ in range(read.number(1))]
    handovers = [read.take(read.number(4)) for _ in range(read.number(1))]
    transaction = Transaction(read.data)  # 4
    root = root_of(sha256(b"\x00", read.data), position, header.count, path)
    require(root == header.root, "the transaction is not in the block")  # 5
    channel_id = header.channel_id if any(header.channel_id) else header.hash
    require(channel_id == first.hash, "the block belongs to another channel")  # 6
    proof.require_block(header)  # 7
    signed, voters, weakest = certifiers(proof.checkpoint, iter(handovers), voters, origin, known)
    facts = {
        "payload": payload_text(transaction.payload),
        "author": transaction.signed_by(first.hash),
        "time": time_text(header.time_ms, sorted(time_s for _, time_s in signed), voters.majority),
        "signed by": ", ".join(name[len("cairn/") :] for name, _ in signed) or "nobody",
        "based on": basis_text(weakest),
        "channel id": first.hash.hex(),
    }
    lines = [f"  {name:12}" + value.replace("\n", "\n" + " " * 14) for name, value in facts.items() if value]
    return "\n".join([f"\u2713 {transaction.id} is transaction {position} of block {proof.number} of {channel}.", *lines])


def payload_text(payload):
    """Shows the code points of characters that could hide or reorder text. Uses hex for binary data."""

    def show(each):
        is_hidden = each not in "\t\n" and unicodedata.category(each) in ("Cc", "Cf", "Zl", "Zp")
        return f"\u27e8U+{ord(each):04X}\u27e9" if is_hidden else each

    try:
        text = payload.decode().replace("\r\n", "\n")
        shown = "".join(map(show, text))
        if shown == text or any(unicodedata.category(each) != "Cc" for each in text):
            return shown
    except UnicodeDecodeError:
        pass
    return f"binary data, in hex: {payload.hex()}"


def time_text(block_ms, signed_s, majority):
    """A single orderer sets the block's timestamp. The signatures of a majority prove an upper bound."""

    def iso(time_ms):
        return (datetime(1970, 1, 1) + timedelta(milliseconds=time_ms)).isoformat(timespec="milliseconds") + "Z"

    dated = f"{iso(block_ms)}, according to a single orderer"
    if len(signed_s) < majority:
        return dated
    existed_ms = (signed_s[majority - 1] + 1) * 1000
    proved = f"before {iso(existed_ms)}, by the clocks of the voters"
    # Omit a timestamp that the signatures contradict by more than the tolerated clock skew.
    return f"{proved}\n{dated}" if block_ms < existed_ms + 10_000 else proved


def basis_text(voters):
    """Describes what an attacker would need to forge the proof."""
    if voters is None:
        return "the tree of your trusted state, and therefore on the source of that state"
    if len(voters.keys) == 1:
        return f"1 key, which belongs to the only voter of block {voters.number}"
    return f"{voters.majority} keys, a majority of the {len(voters.keys)} voters of block {voters.number}"


def main():
    if len(sys.argv) not in (3, 4):
        raise SystemExit(__doc__)
    proof, genesis, *state = [open(path, "rb").read() for path in sys.argv[1:]]
    try:
        report = verify(text_of(proof), genesis, *map(text_of, state))
    except Exception as error:  # a broken rule, or data that is too short for it
        raise SystemExit(f"The proof is not valid: {error}")
    sys.stdout.reconfigure(encoding="utf-8")
    print(report)


if __name__ == "__main__":
    main()
