package nats

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
)

// parsed describes the operations in input, which arrives in pieces of the sizes that piece gives. As a listener does, it tries
// again only when as much is there as Parse has asked for.
func parsed(input []byte, piece func() int) (all []string) {
	var op Operation
	for from, to, need := 0, 0, 0; to < len(input); {
		to = min(to+piece(), len(input))
		for to-from >= need {
			size, whole, err := Parse(input[from:to], &op)
			if err != nil {
				return append(all, err.Error())
			}
			if need = size; !whole {
				break
			}
			from, need = from+size, 0
			all = append(all, fmt.Sprintf("%d %s|%s|%s|%s|%s|%s|%d|%s", op.Verb, op.Subject, op.Reply, op.Header, op.Payload, op.Queue,
				op.ID, op.After, op.Options))
		}
	}
	return all
}

func atOnce() int { return MaxOperationBytes }

var operations = map[string]string{
	"CONNECT {}\r\n":                        "1 ||||||0| {}",
	"connect{\"a\": 1}\r\n":                 "1 ||||||0|{\"a\": 1}",
	"PING\r\n":                              "2 ||||||0|",
	"pong\n":                                "3 ||||||0|",
	"SUB a.* 1\r\n":                         "4 a.*|||||1|0|",
	"sub\ta.>  q \t7 \r\n":                  "4 a.>||||q|7|0|",
	"UNSUB 7\r\n":                           "5 |||||7|0|",
	"UNSUB 7 12\r\n":                        "5 |||||7|12|",
	"PUB a 0\r\n\r\n":                       "6 a||||||0|",
	"PUB a b 4\r\nx\r\ny\r\n":               "6 a|b||x\r\ny|||0|",
	"PUB a\rb 1\r\nx\r\n":                   "6 a|b||x|||0|",
	"HPUB a 12 13\r\nNATS/1.0\r\n\r\nx\r\n": "6 a||NATS/1.0\r\n\r\n|x|||0|",
	"HPUB a b 0 1\r\nx\r\n":                 "6 a|b||x|||0|",
}

// Goal: operations are read as nats-server reads them, and what it refuses is rejected in its words. Method: tables.
func TestParse(t *testing.T) {
	for input, want := range operations {
		if got := parsed([]byte(input), atOnce); !slices.Equal(got, []string{want}) {
			t.Errorf("%q: %q, want %q", input, got, want)
		}
	}
	for want, inputs := range map[Refusal][]string{
		ErrUnknownOperation: {
			"\r\n", "GET / HTTP/1.1\r\n", " PING\r\n", "PUB a\r\n", "PUB a b c 1\r\n", "PUB a -1\r\n", "PUB a 1\r\nxy\r\n", "HPUB a 2 1\r\n",
			"HPUB a 1\r\n", "PUB a 99999999999999999999\r\n", "SUB a\r\n", "SUB a b c d\r\n", "UNSUB\r\n", "UNSUB a 1 2\r\n",
		},
		ErrLargePayload: {"PUB a 1048577\r\n", "HPUB a 12 4294967308\r\n"},
		ErrLongLine:     {strings.Repeat("x", maxWholeLine), "SUB " + strings.Repeat("x", maxWholeLine) + " 1\r\n"},
	} {
		for _, input := range inputs {
			if got := parsed([]byte(input), atOnce); !slices.Equal(got, []string{string(want)}) {
				t.Errorf("%.40q: %q, want %q", input, got, want)
			}
		}
	}
}

// Goal: the pieces in which bytes arrive change nothing. Method: operations in random order, now and then with a wrong byte.
func TestParseInPieces(t *testing.T) {
	var inputs []string
	for input := range operations {
		inputs = append(inputs, input)
	}
	slices.Sort(inputs)
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		var input []byte
		for range 10 {
			input = append(input, inputs[r.IntN(len(inputs))]...)
		}
		if seed%2 == 0 {
			input[r.IntN(len(input))] = "\r\n 9x"[r.IntN(5)]
		}
		if got, want := parsed(input, func() int { return 1 + r.IntN(9) }), parsed(input, atOnce); !slices.Equal(got, want) {
			t.Fatalf("seed %d: %q, at once %q", seed, got, want)
		}
	}
}

// Goal: a message allocates nothing on its way in and out. Method: count.
func TestMessagesDoNotAllocate(t *testing.T) {
	input := []byte("HPUB a.b $JS.ACK.S.C.1.2.3.4.5 28 29\r\nNATS/1.0\r\nNats-Msg-Id: 1\r\n\r\nx\r\n")
	var op Operation
	var ack Ack
	var headers []record.Header
	var out []byte
	if n := testing.AllocsPerRun(10, func() {
		_, whole, _ := Parse(input, &op)
		headers, _ = ParseHeader(op.Header, headers[:0])
		if !whole || len(headers) != 1 || !ParseAck(op.Reply, &ack) {
			t.Fatal("not read")
		}
		out = AppendAck(AppendHeader(AppendMessageLine(out[:0], "1", &op.Message), headers), &ack)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// Goal: headers keep order and repeats, and what a block cannot hold is escaped as documented. Method: examples.
func TestHeaderBlocks(t *testing.T) {
	block := AppendHeader(nil, []record.Header{
		{Key: "b", Value: []byte("50% ü: x")}, {Key: "a b:ü", Value: []byte(" x\r\n\r\ny")}, {Key: "b"}, {},
	})
	if want := "NATS/1.0\r\nb: 50% ü: x\r\na%20b%3A%C3%BC: %20x%0D%0A%0D%0Ay\r\nb: \r\n%: \r\n\r\n"; string(block) != want {
		t.Errorf("%q, want %q", block, want)
	}
	status := AppendStatus(nil, 408, "Request\nTimeout", record.Header{Key: "k", Value: []byte("v")})
	if want := "NATS/1.0 408 Request%0ATimeout\r\nk: v\r\n\r\n"; string(status) != want {
		t.Errorf("%q, want %q", status, want)
	}
	for _, bad := range []string{"x", "HTTP/1.1\r\n\r\n", "NATS/1.0\r\nk: v\r\n", "NATS/1.0\r\nk: v\r\nk\r\n\r\n"} {
		if headers, ok := ParseHeader([]byte(bad), nil); ok || len(headers) > 0 {
			t.Errorf("%q is read as %q", bad, headers)
		}
	}
}

// sameBlock reports whether a block has so many headers, and is written again as it is.
func sameBlock(block []byte, count int) bool {
	headers, ok := ParseHeader(block, nil)
	return ok && len(headers) == count && bytes.Count(block, []byte("\r")) == count+2 && bytes.Equal(AppendHeader(nil, headers), block)
}

// Goal: no bytes of a record's headers can add, end or swallow a line. Method: random ones of those that mean something in a
// block; a block that is written without escapes is the negative control.
func TestAnyHeadersFitABlock(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	text := func() (b []byte) {
		for range r.IntN(5) {
			b = append(b, "\r\n\t :%a\x00\xff"[r.IntN(9)])
		}
		return b
	}
	for range 2000 {
		headers := []record.Header{{Key: string(text()), Value: text()}, {Key: string(text()), Value: text()}}
		if block := AppendHeader(nil, headers); !sameBlock(block, 2) {
			t.Fatalf("%q became %q", headers, block)
		}
	}
	if sameBlock([]byte("NATS/1.0\r\nk: v\r\nsmuggled: in\r\n\r\n"), 1) {
		t.Error("a value with a line in it is not found")
	}
}

// Goal: ack subjects of both forms are read and written, and nothing else is taken for one. Method: examples.
func TestAckSubjects(t *testing.T) {
	var got Ack
	for subject, want := range map[string]Ack{
		"$JS.ACK.S.C.1.2.3.4.5":       {"", "", "S", "C", 1, 2, 3, 4, 5},
		"$JS.ACK._.H.S.C.1.2.3.4.5":   {"", "H", "S", "C", 1, 2, 3, 4, 5},
		"$JS.ACK.D.H.T.D.5.4.3.2.1.x": {"D", "H", "T", "D", 5, 4, 3, 2, 1},
	} {
		if !ParseAck([]byte(subject), &got) || got != want || string(AppendAck(nil, &want)) != strings.TrimSuffix(subject, ".x") {
			t.Errorf("%s: %+v, written as %s", subject, got, AppendAck(nil, &want))
		}
	}
	for _, bad := range []string{
		"$JS.ACK.", "$JS.FC.S.C.1.2.3.4.5", "$JS.ACK.S.C.1.2.3.4", "$JS.ACK.S.C.1.2.3.4.5.6", "$JS.ACK.S..1.2.3.4.5", "$JS.ACK.S.C.1.-2.3.4.5",
		"$JS.ACK.S.C.1.9223372036854775808.3.4.5",
	} {
		if ParseAck([]byte(bad), &got) {
			t.Errorf("%s is read as %+v", bad, got)
		}
	}
}

// Goal: no bytes make a decoder of this package panic, or read what would be written otherwise. Method: all get the same input.
func FuzzDecoders(f *testing.F) {
	for input := range operations {
		f.Add([]byte(input))
	}
	f.Add([]byte("NATS/1.0 503\r\nk: v\r\n\r\n"))
	f.Add([]byte("$JS.ACK._.H.S.C.1.2.3.4.5.x"))
	f.Add([]byte(`{"verbose":false,"protocol":1}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if got, want := parsed(b, func() int { return 3 }), parsed(b, atOnce); !slices.Equal(got, want) {
			t.Errorf("in pieces %q, at once %q", got, want)
		}
		_, _ = ParseConnect(b)
		if _, size, err := ParseLogin(b); size > min(len(b), MaxLoginBytes) || size > 0 && (err != nil || b[size-1] != '\n') {
			t.Errorf("a login of %d bytes, %v", size, err)
		}
		headers, _ := ParseHeader(b, nil)
		headers = append(headers, record.Header{Key: string(b), Value: b})
		if block := AppendHeader(nil, headers); !sameBlock(block, len(headers)) {
			t.Errorf("%q became %q", headers, block)
		}
		var first, second Ack
		if ParseAck(b, &first) && (!ParseAck(AppendAck(nil, &first), &second) || first != second) {
			t.Errorf("%+v became %+v", first, second)
		}
	})
}
