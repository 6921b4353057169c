package stored

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// systemRows is the system store of an actor type, as keys and rows in the order of the keys.
type systemRows [][2]string

func (s systemRows) Get(key []byte) ([]byte, bool, error) {
	if i := slices.IndexFunc(s, func(r [2]string) bool { return r[0] == string(key) }); i >= 0 {
		return []byte(s[i][1]), true, nil
	}
	return nil, false, nil
}

func (s systemRows) Range(lo, hi []byte, _ bool, visit func(key, row []byte) bool) error {
	for _, r := range s {
		if r[0] >= string(lo) && r[0] < string(hi) && !visit([]byte(r[0]), []byte(r[1])) {
			break
		}
	}
	return nil
}

// Goal: a blocked actor, its waiting messages and the note of a dead letter stay readable. Method: the rows of version 2, in hex.
func TestStoredBlockedActor(t *testing.T) {
	var rows systemRows
	for _, line := range fileLines(t, "testdata/blocked-actor-2.txt") {
		key, row, _ := strings.Cut(line, " ")
		k, keyErr := hex.DecodeString(key)
		r, rowErr := hex.DecodeString(row)
		if err := errors.Join(keyErr, rowErr); err != nil {
			t.Fatal(err)
		}
		rows = append(rows, [2]string{string(k), string(r)})
	}
	row := func(key []byte) []byte {
		r, _, _ := rows.Get(key) // a decoder rejects a missing one
		return r
	}
	parked, err1 := mailbox.ReadParked(rows, "ada")
	why, err2 := mailbox.ReadFailure(rows, "ada", parked)
	tally, err3 := mailbox.DecodeTally(row(mailbox.TallyKey()))
	info, err4 := mailbox.DecodeInfo(row(mailbox.InfoKey()))
	position, err5 := mailbox.DecodePosition(row(mailbox.PositionKey()))
	letter, err6 := mailbox.DecodeLetter(row(mailbox.OrderedKey(mailbox.LetterPrefix, 3)))
	var waiting []string
	err7 := mailbox.VisitWaiting(rows, "ada", parked.From, false, func(r *record.Record, _ []byte) (bool, error) {
		waiting = append(waiting, fmt.Sprintf("%d:%s", r.Offset, r.Value))
		return true, nil
	})
	if err := errors.Join(err1, err2, err3, err4, err5, err6, err7); err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprintln(parked, why.Text, tally, info, position, letter.WrittenMs, waiting)
	if want := "{7 2 true true false} broken {1 0 1 2 1} {4 0 true} 13 5 [7:bad 12:next]\n"; got != want {
		t.Errorf("got %swant %s", got, want)
	}
}
