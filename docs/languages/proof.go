// Verifies offline that a transaction is in a Cairn channel, from its proof and block 0.
//
//	go run proof.go payment-17.tlog-proof mychannel.genesis [mychannel.state]
//
// The optional trusted state comes from `cairn channel info --state`. It prevents replaced keys from forging a proof.
// Requires only the standard library. Numbered comments refer to the rules in docs/reference/format.md.
package main

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base32"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log"
	"math/big"
	"os"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"
)

// require ends the verification; verify returns the message as an error.
func require(holds bool, message string) {
	if !holds {
		panic(message)
	}
}

func hashOf(parts ...[]byte) []byte {
	sum := sha256.Sum256(bytes.Join(parts, nil))
	return sum[:]
}

var spacesAtEnds = regexp.MustCompile(`(?m)[ \t]+$`)

// textOf decodes a file, even if an editor changed its encoding, line endings or trailing spaces.
func textOf(data []byte) string {
	if bytes.HasPrefix(data, []byte{0xff, 0xfe}) {
		units := make([]uint16, len(data)/2)
		for i := range units {
			units[i] = binary.LittleEndian.Uint16(data[2*i:])
		}
		data = []byte(string(utf16.Decode(units)))
	}
	text := strings.TrimPrefix(string(data), "\ufeff")
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	return strings.Trim(spacesAtEnds.ReplaceAllString(text, ""), "\n")
}

func bytesIn(text string) []byte {
	data, err := base64.StdEncoding.Strict().DecodeString(text)
	require(err == nil && !strings.Contains(text, "\n"), "a line is not in base64")
	return data
}

func numberIn(text string) uint64 {
	number, err := strconv.ParseUint(text, 10, 53)
	require(err == nil && strconv.FormatUint(number, 10) == text, "a line is not a number")
	return number
}

// reader reads bytes sequentially.
type reader struct{ data []byte }

func (r *reader) take(count uint64) []byte {
	require(uint64(len(r.data)) >= count, "the data ends too early")
	taken := r.data[:count]
	r.data = r.data[count:]
	return taken
}

func (r *reader) number(count uint64) (number uint64) {
	for _, each := range r.take(count) {
		number = number<<8 | uint64(each)
	}
	return number
}

// rootOf computes the root from a leaf and its RFC 6962 inclusion proof.
func rootOf(leaf []byte, index, size uint64, path [][]byte) []byte {
	require(index < size, "the tree ends before the leaf")
	last := size - 1
	for _, sibling := range path {
		require(last > 0 && len(sibling) == 32, "the path is too long")
		if index%2 == 1 || index == last {
			leaf = hashOf([]byte{1}, sibling, leaf)
			for index%2 == 0 && index > 0 {
				index, last = index/2, last/2
			}
		} else {
			leaf = hashOf([]byte{1}, leaf, sibling)
		}
		index, last = index/2, last/2
	}
	require(last == 0, "the path is too short")
	return leaf
}

type header struct {
	kind, number, count, bodyLength, timeMs uint64
	hash, channelID, previous, root         []byte
}

func newHeader(data []byte) (h header) {
	read := reader{data}
	version := read.number(1)
	h.hash, h.kind, h.channelID = hashOf([]byte{2}, data), read.number(1), read.take(32)
	h.number, h.previous, h.root = read.number(8), read.take(32), read.take(32)
	h.count, h.bodyLength, h.timeMs = read.number(4), read.number(4), read.number(8)
	require(version == 1 && h.kind < 2 && h.count > 0, "this is not a block header")
	return h
}

var isID = regexp.MustCompile(`^[!-~]{1,64}$`)

type transaction struct {
	id                         string
	signed                     uint64
	author, signature, payload []byte
}

func newTransaction(data []byte) (t transaction) {
	read := reader{data}
	version := read.number(1)
	t.signed = read.number(1)
	t.id = string(read.take(read.number(1)))
	require(version == 1 && t.signed < 2, "this is not a transaction")
	require(isID.MatchString(t.id), "the id of the transaction is not allowed")
	t.author, t.signature = read.take(32*t.signed), read.take(64*t.signed)
	t.payload = read.data
	require(len(t.payload) > 0, "the payload is empty")
	return t
}

// signedBy returns the author's key, or "" unless the transaction has a valid signature.
func (t transaction) signedBy(channelID []byte) string {
	leaf := hashOf([]byte{0, 1, 0, byte(len(t.id))}, []byte(t.id), t.payload)
	message := bytes.Join([][]byte{[]byte("cairn-transaction-v1\x00"), channelID, t.author, leaf}, nil)
	if t.signed == 0 || !isSound(t.author) || !ed25519.Verify(t.author, message, t.signature) {
		return ""
	}
	key := append([]byte{0xa0}, t.author...)
	checksum := checksumOf(key)
	return base32.StdEncoding.EncodeToString(append(key, byte(checksum), byte(checksum>>8)))
}

// The curve of Ed25519, for the one check that crypto/ed25519 leaves out: whether a key is sound.
var (
	prime, _ = new(big.Int).SetString("7fffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffed", 16)
	order, _ = new(big.Int).SetString("1000000000000000000000000000000014def9dea2f79cd65812631a5cf5d3ed", 16)
	curveD   = times(big.NewInt(-121665), new(big.Int).ModInverse(big.NewInt(121666), prime))
	one      = big.NewInt(1)
)

func plus(a, b *big.Int) *big.Int  { return new(big.Int).Add(a, b) }
func minus(a, b *big.Int) *big.Int { return new(big.Int).Sub(a, b) }
func times(a, b *big.Int) *big.Int {
	product := new(big.Int).Mul(a, b)
	return product.Mod(product, prime)
}

// point has the coordinates x/z and y/z.
type point struct{ x, y, z *big.Int }

func (p point) plus(q point) point {
	a, c, d := times(p.z, q.z), times(p.x, q.x), times(p.y, q.y)
	e := times(curveD, times(c, d))
	f, g := minus(times(a, a), e), plus(times(a, a), e)
	h := minus(times(plus(p.x, p.y), plus(q.x, q.y)), plus(c, d))
	return point{times(a, times(f, h)), times(a, times(g, plus(c, d))), times(f, g)}
}

// isSound rejects non-canonical keys, and keys of small or mixed order.
func isSound(key []byte) bool {
	reversed := make([]byte, len(key))
	for i, each := range key {
		reversed[len(key)-1-i] = each
	}
	sign := uint(reversed[0] >> 7)
	reversed[0] &= 0x7f
	y := new(big.Int).SetBytes(reversed)
	// x² = (y² - 1) / (d y² + 1)
	divisor := new(big.Int).ModInverse(plus(times(curveD, times(y, y)), one), prime)
	x := new(big.Int).ModSqrt(times(minus(times(y, y), one), divisor), prime)
	if y.Cmp(prime) >= 0 || x == nil || x.Sign() == 0 {
		return false
	}
	if x.Bit(0) != sign {
		x.Sub(prime, x)
	}
	product, power := point{new(big.Int), one, one}, point{x, y, one}
	for i := 0; i < order.BitLen(); i++ {
		if order.Bit(i) == 1 {
			product = product.plus(power)
		}
		power = power.plus(power)
	}
	return product.x.Sign() == 0 && product.y.Cmp(product.z) == 0
}

func checksumOf(data []byte) (checksum uint16) {
	for _, each := range data {
		checksum ^= uint16(each) << 8
		for bit := 0; bit < 8; bit++ {
			checksum = checksum<<1 ^ 0x1021*(checksum>>15)
		}
	}
	return checksum
}

// keyIn decodes a NATS nkey.
func keyIn(text string) ed25519.PublicKey {
	data, err := base32.StdEncoding.DecodeString(text)
	require(err == nil && len(data) == 35 && data[0] == 0xa0, "this is not a key: "+text)
	require(checksumOf(data[:33]) == binary.LittleEndian.Uint16(data[33:]), "this is not a key: "+text)
	require(isSound(data[1:33]), "this is a weak key: "+text)
	return data[1:33]
}

type voter struct {
	name string
	key  ed25519.PublicKey
}

// voters are the voters listed in a config block.
type voters struct {
	header
	channel string
	list    []voter
}

type configuration struct {
	Version        int
	Channel        string
	Members, Nodes []struct {
		Name, Key, Role string
		Votes           bool
	}
}

func newVoters(block []byte) (v voters) {
	body := reader{block[206:]}
	leaf := body.take(4 + 1 + uint64(binary.BigEndian.Uint32(block[206:])))[4:]
	v.header = newHeader(block[:142])
	isWhole := len(body.data) == 0 && v.bodyLength == uint64(len(block)-206) && leaf[0] == 0
	require(v.kind == 1 && v.count == 1 && isWhole, "this is not a config block")
	require(bytes.Equal(hashOf(leaf), v.root), "a config block does not match its header")
	content := newTransaction(leaf[1:])
	isConfig := content.id == fmt.Sprintf("config-%d", v.number) && content.signed == 0
	require(isConfig, "a config block contains another transaction")

	var anything any
	decoder := json.NewDecoder(bytes.NewReader(content.payload))
	decoder.UseNumber()
	require(decoder.Decode(&anything) == nil, "a configuration is not JSON")
	canonical, _ := json.Marshal(anything)
	require(bytes.Equal(canonical, content.payload), "a configuration is not canonical")

	// Version 1, in the oldest chains: a member is also the node.
	var first configuration
	document := struct{ Config *configuration }{}
	json.Unmarshal(content.payload, &first)
	json.Unmarshal(content.payload, &document)
	found, nodes := &first, first.Members
	require(first.Version == 1 || document.Config != nil, "a configuration is incomplete")
	if first.Version != 1 {
		found, nodes = document.Config, document.Config.Nodes
	}
	v.channel = found.Channel
	for _, node := range nodes {
		if node.Votes || first.Version == 1 && node.Role == "voter" {
			v.list = append(v.list, voter{"cairn/" + node.Name, keyIn(node.Key)})
		}
	}
	return v
}

type signature struct {
	name  string
	timeS uint64
}

// signers returns one signature for each key that signed the checkpoint. An invalid signature is an error.
func (v voters) signers(c *checkpoint) (signed []signature) {
	known := map[string]bool{}
	for _, each := range v.list {
		if line := c.signatureOf(each.name, 4, each.key); line != nil && !known[string(each.key)] {
			require(len(line) == 8+64, "a signature has the wrong length")
			message := fmt.Sprintf("cosignature/v1\ntime %d\n%s", binary.BigEndian.Uint64(line), c.text)
			require(ed25519.Verify(each.key, []byte(message), line[8:]), "the signature of "+each.name+" is invalid")
			known[string(each.key)] = true
			signed = append(signed, signature{each.name, binary.BigEndian.Uint64(line)})
		}
		if line := c.signatureOf(c.origin, 1, each.key); line != nil {
			require(ed25519.Verify(each.key, []byte(c.text), line), "the signature of the log is invalid")
		}
	}
	return signed
}

func (v voters) majority() int { return len(v.list)/2 + 1 }

func (v voters) areMajority(signed []signature) bool { return len(signed) >= v.majority() }

type checkpoint struct {
	text, origin string
	size         uint64
	root         []byte
	lines        []string
}

func newCheckpoint(text string) *checkpoint {
	body, signatures, isSigned := strings.Cut(text, "\n\n")
	lines := strings.Split(body, "\n")
	require(len(lines) == 3, "this is not a checkpoint")
	c := &checkpoint{body + "\n", lines[0], numberIn(lines[1]), bytesIn(lines[2]), nil}
	if isSigned {
		c.lines = strings.Split(signatures, "\n")
	}
	for _, line := range c.lines {
		words := strings.Split(line, " ")
		require(len(words) == 3 && words[0] == "—" && len(bytesIn(words[2])) > 4, "a line is not a signature")
	}
	return c
}

// signatureOf returns what follows the key id in the first line of this key, or nil.
func (c *checkpoint) signatureOf(name string, kind byte, key []byte) []byte {
	id := hashOf([]byte(name+"\n"), []byte{kind}, key)[:4]
	for _, line := range c.lines {
		words := strings.Split(line, " ")
		if data := bytesIn(words[2]); words[1] == name && bytes.Equal(data[:4], id) {
			return data[4:]
		}
	}
	return nil
}

// proof has the parts of a .tlog-proof file.
type proof struct {
	*checkpoint
	number uint64
	path   [][]byte
	kind   uint64
	extra  reader
}

func newProof(text string) (p proof) {
	head, rest, _ := strings.Cut(text, "\n\n")
	lines := strings.Split(head, "\n")
	isProof := len(lines) > 2 && lines[0] == "c2sp.org/tlog-proof@v1" &&
		strings.HasPrefix(lines[1], "extra ") && strings.HasPrefix(lines[2], "index ")
	require(isProof, "this is not a proof")
	p.checkpoint, p.number, p.extra.data = newCheckpoint(rest), numberIn(lines[2][6:]), bytesIn(lines[1][6:])
	for _, line := range lines[3:] {
		p.path = append(p.path, bytesIn(line))
	}
	p.kind = p.extra.number(1)
	check, own := p.extra.take(4), ""
	for _, line := range p.lines {
		if strings.HasPrefix(line, "— cairn/") {
			own += line + "\n"
		}
	}
	require(bytes.Equal(hashOf(p.extra.data, []byte(own))[:4], check), "the file was altered or damaged. Do not rely on it")
	return p
}

func (p proof) requireBlock(h header) {
	require(h.number == p.number, "the block has the wrong number")
	root := rootOf(hashOf([]byte{0}, h.hash), p.number, p.size, p.path)
	require(bytes.Equal(root, p.root), "the checkpoint covers another block")
}

// certifiers follows handovers from the trusted voters to the signers. known is the checkpoint of the trusted state.
// It returns the signatures, the size of a majority of their voters, and what an attacker would need to forge them.
func certifiers(c *checkpoint, handovers [][]byte, believed voters, origin string, known *checkpoint) ([]signature, int, string) {
	weakest := believed
	isKnown := known != nil && known.size == c.size
	require(!isKnown || bytes.Equal(known.root, c.root), "the proof contradicts your trusted state") // 8
	for {
		require(c.origin == origin, "the checkpoint belongs to another history") // 9
		signed := believed.signers(c)
		if isKnown { // 10
			return signed, believed.majority(), "the tree of your trusted state, and therefore on the source of that state"
		}
		if believed.areMajority(signed) { // 11
			return signed, believed.majority(), basisText(weakest)
		}
		for next := false; !next; handovers = handovers[1:] {
			require(len(handovers) > 0, fmt.Sprintf("only %d of %d voters signed", len(signed), len(believed.list))) // 13
			handover := newProof(textOf(handovers[0]))
			require(handover.kind == 2, "a handover contains no config block") // 12
			later := newVoters(handover.extra.data)
			handover.requireBlock(later.header)
			if later.number <= believed.number {
				continue
			}
			require(handover.origin == origin, "a handover belongs to another history")
			if next = believed.areMajority(believed.signers(handover.checkpoint)); next {
				believed = later
			}
		}
		if believed.majority() < weakest.majority() {
			weakest = believed
		}
	}
}

func verify(text string, genesis []byte, state string) (result string, err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("%v", reason)
		}
	}()
	first := newVoters(genesis)
	zeros := bytes.Join([][]byte{first.channelID, first.previous, genesis[142:206]}, nil)
	require(first.number == 0 && bytes.Equal(zeros, make([]byte, 128)), "the second file is not block 0") // 1
	believed, known := first, (*checkpoint)(nil)
	origin := fmt.Sprintf("cairn/%s/%x", first.channel, first.hash)
	if state != "" {
		var fields struct {
			Version                            int
			ChannelID, ConfigBlock, Checkpoint string
		}
		require(json.Unmarshal([]byte(state), &fields) == nil && fields.Version == 1, "the third file is not a state")
		require(fields.ChannelID == hex.EncodeToString(first.hash), "the state belongs to another channel")
		if fields.ConfigBlock != "" {
			believed = newVoters(bytesIn(fields.ConfigBlock))
		}
		if fields.Checkpoint != "" {
			known = newCheckpoint(textOf([]byte(fields.Checkpoint)))
			origin = known.origin
		}
	}
	p := newProof(text)                                                         // 2
	require(p.kind == 1, "the proof is about a block, not about a transaction") // 3
	h, position := newHeader(p.extra.take(142)), p.extra.number(4)
	var path, handovers [][]byte
	for count := p.extra.number(1); count > 0; count-- {
		path = append(path, p.extra.take(32))
	}
	for count := p.extra.number(1); count > 0; count-- {
		handovers = append(handovers, p.extra.take(p.extra.number(4)))
	}
	content := newTransaction(p.extra.data) // 4
	root := rootOf(hashOf([]byte{0}, p.extra.data), position, h.count, path)
	require(bytes.Equal(root, h.root), "the transaction is not in the block") // 5
	channelID := h.channelID
	if bytes.Equal(channelID, make([]byte, 32)) {
		channelID = h.hash
	}
	require(bytes.Equal(channelID, first.hash), "the block belongs to another channel") // 6
	p.requireBlock(h)                                                                   // 7
	signed, majority, basis := certifiers(p.checkpoint, handovers, believed, origin, known)
	result = fmt.Sprintf("✓ %s is transaction %d of block %d of %s.", content.id, position, p.number, first.channel)
	for _, fact := range [][2]string{
		{"payload", payloadText(content.payload)},
		{"author", content.signedBy(first.hash)},
		{"time", timeText(h.timeMs, signed, majority)},
		{"signed by", namesText(signed)},
		{"based on", basis},
		{"channel id", hex.EncodeToString(first.hash)},
	} {
		if fact[1] != "" {
			result += fmt.Sprintf("\n  %-12s%s", fact[0], strings.ReplaceAll(fact[1], "\n", "\n"+strings.Repeat(" ", 14)))
		}
	}
	return result, nil
}

var hidden = regexp.MustCompile(`[^\P{Cc}\t\n]|[\p{Cf}\p{Zl}\p{Zp}]`)
var notControl = regexp.MustCompile(`\P{Cc}`)

// payloadText shows the code points of characters that could hide or reorder text. It uses hex for binary data.
func payloadText(payload []byte) string {
	text := strings.ReplaceAll(string(payload), "\r\n", "\n")
	if !utf8.ValidString(text) || (hidden.MatchString(text) && !notControl.MatchString(text)) {
		return "binary data, in hex: " + hex.EncodeToString(payload)
	}
	return hidden.ReplaceAllStringFunc(text, func(each string) string {
		return fmt.Sprintf("⟨%U⟩", []rune(each)[0])
	})
}

// timeText reports the upper bound that a majority's signatures prove, and the timestamp that a single orderer set.
func timeText(blockMs uint64, signed []signature, majority int) string {
	iso := func(ms uint64) string { return time.UnixMilli(int64(ms)).UTC().Format("2006-01-02T15:04:05.000Z") }
	dated := iso(blockMs) + ", according to a single orderer"
	if len(signed) < majority {
		return dated
	}
	byTime := append([]signature{}, signed...)
	sort.Slice(byTime, func(i, j int) bool { return byTime[i].timeS < byTime[j].timeS })
	existedMs := (byTime[majority-1].timeS + 1) * 1000
	proved := "before " + iso(existedMs) + ", by the clocks of the voters"
	// Omit a timestamp that the signatures contradict by more than the tolerated clock skew.
	if blockMs >= existedMs+10_000 {
		return proved
	}
	return proved + "\n" + dated
}

func namesText(signed []signature) string {
	if len(signed) == 0 {
		return "nobody"
	}
	var names []string
	for _, each := range signed {
		names = append(names, strings.TrimPrefix(each.name, "cairn/"))
	}
	return strings.Join(names, ", ")
}

func basisText(v voters) string {
	if len(v.list) == 1 {
		return fmt.Sprintf("1 key, which belongs to the only voter of block %d", v.number)
	}
	return fmt.Sprintf("%d keys, a majority of the %d voters of block %d", v.majority(), len(v.list), v.number)
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 && len(os.Args) != 4 {
		log.Fatal("usage: go run proof.go FILE.tlog-proof FILE.genesis [FILE.state]")
	}
	files := make([][]byte, 3)
	for i, path := range os.Args[1:] {
		data, err := os.ReadFile(path)
		if err != nil {
			log.Fatal(err)
		}
		files[i] = data
	}
	result, err := verify(textOf(files[0]), files[1], textOf(files[2]))
	if err != nil {
		log.Fatalf("The proof is not valid: %v", err)
	}
	fmt.Println(result)
}
