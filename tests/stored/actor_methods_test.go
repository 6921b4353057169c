package stored

import (
	"encoding/hex"
	"reflect"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// Goal: messages, timers and request ids with a method stay as they are written and read. Method: their bytes for the method "add" and
// the payload "1", in hex.
func TestStoredActorMethods(t *testing.T) {
	sample := map[string][]byte{}
	for _, line := range fileLines(t, "testdata/actor-methods-1.txt") {
		name, text, _ := strings.Cut(line, " ")
		var err error
		if sample[name], err = hex.DecodeString(text); err != nil {
			t.Fatal(err)
		}
	}
	payload := []byte("1")
	for name, want := range map[string]mailbox.Message{
		"call":  {Kind: mailbox.Call, User: "u", RequestID: "r", Token: []byte("k")},
		"send":  {Kind: mailbox.Send, User: "u", RequestID: "r"},
		"timer": {Kind: mailbox.Timer, Timer: "t", DueMs: 3},
	} {
		want.ID, want.Method, want.Payload, want.Headers = "ada", "add", payload, []record.Header{}
		headers := []record.Header{{Key: "ms-method", Value: []byte("add")}, {Key: "ms-actor", Value: sample[name]}}
		rec := record.Record{Key: []byte("ada"), Value: payload, Headers: headers}
		var got mailbox.Message
		if err := got.Decode(&rec); err != nil || !reflect.DeepEqual(got, want) || !reflect.DeepEqual(want.Record(), rec) {
			t.Errorf("%s is read as %+v, %v, and written as %x", name, got, err, want.AppendEnvelope(nil))
		}
	}
	timer, err := mailbox.DecodeDue(mailbox.DueKey("ada", mailbox.PendingTimer{Name: "t"}), sample["due"])
	if again := mailbox.AppendDue(nil, payload, "add"); err != nil || timer.Method != "add" || string(again) != string(sample["due"]) {
		t.Errorf("the timer is read as %+v, %v, and written as %x", timer, err, again)
	}
	if digest := timer.Digest(); string(digest[:]) != string(sample["digest"]) {
		t.Errorf("the digest is %x", digest)
	}
}
