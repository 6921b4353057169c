package mailbox

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// codec decodes bytes, and encodes the value again.
type codec func([]byte) (value any, again []byte, err error)

func enveloped(b []byte) *record.Record {
	return &record.Record{Headers: []record.Header{{Key: Header, Value: b}}}
}

func messageCodec(b []byte) (any, []byte, error) {
	var m Message
	err := m.Decode(enveloped(b))
	m.Headers = nil
	return m, m.AppendEnvelope(nil), err
}

func codecOf[T any](decode func([]byte) (T, error), encode func(T, []byte) []byte) codec {
	return func(b []byte) (any, []byte, error) {
		v, err := decode(b)
		return v, encode(v, nil), err
	}
}

var someTimers = []PendingTimer{{"t", 3}}

const storedFailure = `{"id":"i","offset":7,"number":1,"since_ms":3,"summary":"s","error":"e","version":"v","type":"t","text":"x",` +
	`"traceback":"b","message":{"offset":7,"kind":3,"time_ms":2,"payload":"cA==","bytes":1,"user":"u","source":"t/0@1",` +
	`"from_type":"f","from_id":"g","timer":"n"}}`

// samples are the bytes of versions 1 and 2. They must never change.
var samples = []struct {
	hex   string
	value any
	codec codec
}{
	{"02 02 0275 0272 026b", Message{Kind: Call, User: "u", RequestID: "r", Token: []byte("k")}, messageCodec},
	{"02 06 0274 02 04", Message{Kind: Input, Source: Position{"t", 1, 2}}, messageCodec},
	{"02 0c 0274 0269 06 0267 02", Message{Kind: Response, From: Address{"t", "i"}, Hops: 3, Tag: "g", Status: Refused}, messageCodec},
	{"02 0e 0274 06", Message{Kind: Timer, Timer: "t", DueMs: 3}, messageCodec},
	{"02 10", Message{Kind: Expire}, messageCodec},
	{"02 0e 026b 02 0274 06", Reply{Status: Stopped, Token: []byte("k"), Timers: someTimers}, codecOf(
		func(b []byte) (Reply, error) { return DecodeReply(enveloped(b)) },
		func(r Reply, _ []byte) []byte { return r.Record("", 0).Headers[0].Value })},
	{"0000000000000000 02 0274 06", someTimers, codecOf(DecodeTimers, func(t []PendingTimer, b []byte) []byte { return AppendTimers(b, t) })},
	{"74 0000000000000003 0269 0274", Message{Kind: Timer, ID: "i", Timer: "t", DueMs: 3}, codecOf(
		func(b []byte) (Message, error) { return DecodeDue(b, AppendDue(nil, nil, "")) },
		func(m Message, _ []byte) []byte { return DueKey(m.ID, PendingTimer{m.Timer, m.DueMs}) })},
	{"0000000000000000 0270", Message{Kind: Timer, Payload: []byte("p")}, codecOf(
		func(b []byte) (Message, error) { return DecodeDue(DueKey("", PendingTimer{}), b) },
		func(m Message, b []byte) []byte { return AppendDue(b, m.Payload, m.Method) })},
	{"0000000000000003 ba7816bf8f01cfea 04 01", Request{3, DigestOf([]byte("abc")), Failed, nil}, codecOf(DecodeRequest, Request.Append)},
	{"0000000000000003 0269 01 02 0268 00",
		record.Record{TimestampMs: 3, Key: []byte("i"), Headers: []record.Header{{Key: "h", Value: []byte{}}}},
		codecOf(DecodeUnfinished, func(r record.Record, b []byte) []byte { return AppendUnfinished(b, &r) })},
	{"0000000000000000 02 08 06", Info{Partitions: 4, Hops: 3}, codecOf(DecodeInfo, Info.Append)},
	{"0000000000000000 04 08 06", Info{Partitions: 4, Hops: 3, HasWaiting: true}, codecOf(DecodeInfo, Info.Append)},
	{"0000000000000000 0e", record.Offset(7), codecOf(DecodePosition, func(o record.Offset, b []byte) []byte { return AppendPosition(b, o) })},
	{"0000000000000000 0e 04 06", Parked{From: 7, Waiting: 2, Blocked: true, Stored: true}, codecOf(DecodeParked, Parked.Append)},
	{"0000000000000000 0e 04 0c", Parked{From: 7, Waiting: 2, Stored: true, Skip: true}, codecOf(DecodeParked, Parked.Append)},
	{"0000000000000000 02 04 06 08 0a", Tally{Blocked: 1, Resumed: 2, Stored: 3, Waiting: 4, Blocks: 5}, codecOf(DecodeTally, Tally.Append)},
	{"0000000000000000" + hex.EncodeToString([]byte(storedFailure)), Failure{
		ID: "i", Offset: 7, Number: 1, SinceMs: 3, Summary: "s", Error: "e", Version: "v", Type: "t", Text: "x", Traceback: "b",
		Message: Excerpt{
			Offset: 7, Kind: Input, TimeMs: 2, Payload: []byte("p"), Bytes: 1, User: "u", Source: "t/0@1", FromType: "f", FromID: "g", Timer: "n",
		},
	}, codecOf(DecodeFailure, func(f Failure, b []byte) []byte { return f.Append(b) })},
	{"0000000000000003 04 07000000000000000000000000000000 02", Letter{3, 2, LetterDigest{7}, true}, codecOf(DecodeLetter, Letter.Append)},
}

func fromHex(t testing.TB, text string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Goal: the formats stay, and what is cut short or newer is rejected. Method: their bytes.
func TestFormatsStay(t *testing.T) {
	for _, s := range samples {
		b := fromHex(t, s.hex)
		if value, again, err := s.codec(b); err != nil || !reflect.DeepEqual(value, s.value) || string(again) != string(b) {
			t.Errorf("%s is %+v, and again %x: %v", s.hex, value, again, err)
		}
		for n := range b {
			if _, _, err := s.codec(b[:n]); !errors.Is(err, fault.CorruptRecord) {
				t.Errorf("%d bytes of %s: %v", n, s.hex, err)
			}
		}
	}
	if _, _, err := messageCodec([]byte{4, 0}); !errors.Is(err, fault.UnsupportedVersion) {
		t.Errorf("version 2: %v", err)
	}
	if keys := string(TimersKey("i")) + string(RequestKey(&Message{ID: "i", User: "u", RequestID: "r"})); keys != "air\x02i\x02u\x02r" {
		t.Errorf("keys are %q", keys)
	}
	keys := fmt.Sprintf("%x %x %x %x %x", ParkedKey("i"), Parked{From: 7}.IndexKey("i"), Parked{From: 7, Blocked: true}.IndexKey("i"),
		TallyKey(), WaitingKey("i", 7))
	if keys != "6269 64000000000000000769 66000000000000000769 73 7702690000000000000007" {
		t.Errorf("the keys of parked actors are %s", keys)
	}
}

// Goal: the row of several unfinished messages stays. Method: its bytes, whole and cut.
func TestUnfinishedRowStays(t *testing.T) {
	const message = "0000000000000003 0269 01 00"
	one, row := fromHex(t, message), fromHex(t, message+"0e"+message)
	offsets, messages, err := SplitUnfinished(5, row)
	got := []any{offsets, messages, err, JoinUnfinished(JoinUnfinished(nil, 5, one), 7, one)}
	if !reflect.DeepEqual(got, []any{[]record.Offset{5, 7}, [][]byte{one, one}, nil, row}) {
		t.Errorf("%v", got)
	}
	for n := range row {
		if _, _, err := SplitUnfinished(5, row[:n]); (err == nil) != (n == len(one)) {
			t.Errorf("%d bytes: %v", n, err)
		}
	}
}

func checkRoundTrip(t *testing.T, b []byte) {
	if _, messages, err := SplitUnfinished(0, b); err == nil {
		if _, err := DecodeUnfinished(messages[len(messages)-1]); err != nil {
			t.Fatalf("%x: %v", b, err)
		}
	}
	for _, s := range samples {
		if value, again, err := s.codec(b); err == nil {
			if second, _, err := s.codec(again); err != nil || !reflect.DeepEqual(value, second) {
				t.Fatalf("%x: %+v comes back as %+v, %v", b, value, second, err)
			}
		}
	}
}

// Goal: any bytes are rejected, or mean the same when they are written again. Method: seeded mutations of the samples.
func TestMutatedFormats(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for i := range 2000 {
		b := fromHex(t, samples[i%len(samples)].hex)
		for range 1 + random.IntN(3) {
			b[random.IntN(len(b))] = byte(random.IntN(256) >> random.IntN(8))
		}
		checkRoundTrip(t, b)
	}
}

// Goal: as TestMutatedFormats. Method: fuzzing.
func FuzzFormats(f *testing.F) {
	for _, s := range samples {
		f.Add(fromHex(f, s.hex))
	}
	f.Fuzz(checkRoundTrip)
}

// Goal: a mailbox's name gives its application and type, and no other topic's does. Method: names with dashes, and look-alikes.
func TestParseTopic(t *testing.T) {
	for _, want := range [][2]string{{"a", "b"}, {"a-b", "c-d"}, {"a-mailbox.b", "c-repartition"}} {
		if app, actorType, ok := ParseTopic(Topic(want[0], want[1])); !ok || [2]string{app, actorType} != want {
			t.Errorf("%q comes back as %q, %q", want, app, actorType)
		}
	}
	for _, topic := range []string{"", "a-b-repartition", "a-mailbox.b", Topic("", "b"), RepliesTopic("a-mailbox.b", "c")} {
		if _, _, ok := ParseTopic(topic); ok {
			t.Errorf("%q is taken for a mailbox", topic)
		}
	}
}
