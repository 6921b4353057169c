package task

import (
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// FuzzNote: whatever stands beside a position gives a time or none, and what was written comes back.
func FuzzNote(f *testing.F) {
	for _, s := range []string{
		"", "stream-time=", "stream-time=1700000000000", "stream-time=-5", "x", "stream-time=9e9",
		"stream-time=1700000000000@7", "stream-time=1@", "stream-time=1@-7", "stream-time=@7", " dropped=1,2,a+b,c%2F", " dropped=-1,,%,",
	} {
		f.Add(s, int64(len(s)))
	}
	f.Fuzz(func(t *testing.T, note string, n int64) {
		at, _, known := decodeNote(note)
		if !at.IsZero() && len(note) <= len(notePrefix) || at.IsZero() && known {
			t.Errorf("%q gives %s, %t", note, at, known)
		}
		if d := ReadDrops(note); d.Records < 0 {
			t.Errorf("%q gives %+v", note, d)
		}
		drops := Drops{Records: max(n, 1), AtMs: n, Reason: whyLost, Place: note[:min(len(note), maxDropTextBytes)]}
		if field := drops.Note(); ReadDrops(field+skipNote) != drops || strings.Count(field, " ") != 1 {
			t.Errorf("%+v is written as %q", drops, field)
		}
		ms, offset := n%(1<<52), max(record.Offset(n), NotCommitted)
		written := encodeNote(time.UnixMilli(ms), offset)
		at, by, known := decodeNote(written)
		if at.UnixMilli() != ms || known != (offset != NotCommitted) || known && by != offset || len(written) > 64 {
			t.Errorf("%q of %d and %d comes back as %d and %d, %t", written, ms, offset, at.UnixMilli(), by, known)
		}
	})
}
