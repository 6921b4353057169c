package repair

import (
	"encoding/json"
	"testing"

	"github.com/millstream-io/millstream/actors/tiering"
	"github.com/millstream-io/millstream/proto/promise"
)

// Goal: only a majority of copied nodes makes a copy, and all agree on its time. Method: responses in their wire format.
func TestCopyVerdict(t *testing.T) {
	for responses, want := range map[string]int64{
		`[{"copied_ms":5}]`:                                5,
		`[{"copied_ms":5},{"decided":true}]`:               0,
		`[{"copied_ms":5},{"copied_ms":7},{}]`:             7,
		`[{"copied_ms":9},{"copied_ms":7,"decided":true}]`: 7,
	} {
		var nodes []origin
		if err := json.Unmarshal([]byte(responses), &nodes); err != nil || copyVerdict(nodes) != want {
			t.Errorf("%s: %d, %v", responses, copyVerdict(nodes), err)
		}
	}
}

// Goal: a stored anchor exposes a copy even with a reused inode, and a new owner or mount is none. Method: a sample of the file.
func TestStoredAnchor(t *testing.T) {
	var n lossNotes
	if err := json.Unmarshal([]byte(`{"anchor":{"inode":1,"changed_ns":2,"born_ns":3}}`), &n); err != nil {
		t.Fatal(err)
	}
	for id, want := range map[tiering.FileID]bool{
		{Inode: 9, ChangedNs: 9}: true, {Inode: 1, ChangedNs: 9, BornNs: 9}: true,
		{Inode: 1, ChangedNs: 9, BornNs: 3}: false, {Inode: 9, ChangedNs: 2, BornNs: 3}: false,
	} {
		if id.Replaces(n.Anchor) != want {
			t.Errorf("%+v is a copy: %t", id, !want)
		}
	}
}

// Goal: nodes of different builds agree on a copy. Method: committed samples are decoded and encoded again.
func TestOriginFormatStays(t *testing.T) {
	promise.KeepMessages(t, "testdata/promised_messages.txt", promise.JSON[origin](originReport))
}
