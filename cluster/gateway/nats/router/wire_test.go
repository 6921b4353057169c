package router

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/promise"
)

// Goal: the routers of different builds read each other's frames. Method: the flags, and the bytes of each kind of item, against the
// list of what was released.
func TestItemsStay(t *testing.T) {
	m := &nats.Message{Subject: []byte("subject"), Reply: []byte("reply"), Header: []byte("header"), Payload: []byte("payload")}
	promise.Keep(t, "testdata/promised_items.txt", []string{
		fmt.Sprint("flag first ", flagFirst), fmt.Sprint("flag missing ", flagMissing),
		fmt.Sprintf("interest %q", appendInterest(nil, interest{filter: "filter", queue: "queue"}, 0x0102)),
		fmt.Sprintf("address %q", appendSingle(nil, itemAddress, "host:4222")),
		fmt.Sprintf("note %q", appendSingle(nil, itemNote, "note")),
		fmt.Sprintf("message %q", appendMessage(nil, []byte("to"), m, []string{"one", "two"})),
	})
}
