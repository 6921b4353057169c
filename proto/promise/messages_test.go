package promise

import (
	"encoding/binary"
	"path/filepath"
	"strings"
	"testing"
)

type (
	inner    struct{ Offset int64 }
	original struct {
		Topic string
		Parts []inner
	}
	renamed struct {
		Name  string
		Parts []inner
	}
	renamedInside struct {
		Topic string
		Parts []struct{ Position int64 }
	}
	retyped struct {
		Topic int
		Parts []inner
	}
	tagged struct {
		Name  string `json:"Topic"`
		Parts []inner
	}
	grown struct {
		Topic string
		Parts []inner
		More  bool
	}
	pair struct{ low, high uint16 }
)

// pairIn is a binary codec that writes the two fields of a pair in the given order.
func pairIn(first, second func(*pair) *uint16) Message {
	return Message{
		Name: "2", Type: pair{},
		Encode: func(m any) ([]byte, error) {
			p := m.(pair)
			return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(nil, *first(&p)), *second(&p)), nil
		},
		Decode: func(b []byte) (any, error) {
			var p pair
			*first(&p), *second(&p) = binary.BigEndian.Uint16(b), binary.BigEndian.Uint16(b[2:])
			return p, nil
		},
	}
}

// Goal: every change that breaks a mixed cluster is found, also with -rewrite, and a compatible one passes after -rewrite.
// Method: samples of two messages, against later versions of their types and codecs.
func TestChangedMessagesAreFound(t *testing.T) {
	low, high := func(p *pair) *uint16 { return &p.low }, func(p *pair) *uint16 { return &p.high }
	numbers := pairIn(low, high)
	keep := func(file string, rewrite bool, messages ...Message) string {
		defer func(was bool) { *Rewrite = was }(*Rewrite)
		*Rewrite = rewrite
		says := &told{TB: t}
		KeepMessages(says, file, messages...)
		return strings.Join(says.errors, "\n")
	}
	for name, tt := range map[string]struct {
		later         []Message
		before, after string // what is said before and after -rewrite
	}{
		"unchanged":      {[]Message{JSON[original]("1"), numbers}, "", ""},
		"renamed":        {[]Message{JSON[renamed]("1"), numbers}, "json tag", "json tag"},
		"renamed inside": {[]Message{JSON[renamedInside]("1"), numbers}, "json tag", "json tag"},
		"retyped":        {[]Message{JSON[retyped]("1"), numbers}, "not decoded", "not decoded"},
		"removed":        {[]Message{numbers}, "no codec", "no codec"},
		"tagged":         {[]Message{JSON[tagged]("1"), numbers}, `.Topic = "s1"`, ""},
		"grown":          {[]Message{JSON[grown]("1"), numbers}, "no sample", ""},
		"new":            {[]Message{JSON[original]("1"), numbers, JSON[inner]("3")}, "no sample", ""},
		"swapped":        {[]Message{JSON[original]("1"), pairIn(high, low)}, "and now to", "and now to"},
	} {
		file := filepath.Join(t.TempDir(), "samples.txt")
		keep(file, true, JSON[original]("1"), numbers)
		before := keep(file, false, tt.later...)
		keep(file, true, tt.later...)
		after := keep(file, false, tt.later...)
		for got, want := range map[*string]string{&before: tt.before, &after: tt.after} {
			if !strings.Contains(*got, want) || want == "" && *got != "" {
				t.Errorf("%s: it says %q, want %q", name, *got, want)
			}
		}
	}
}
