package bom

import "testing"

// Goal: the longest mark counts, and a reader is told while it has to wait for more. Method: a table of beginnings.
func TestMarks(t *testing.T) {
	for _, c := range []struct {
		head, name string
		undecided  bool
	}{
		{"", "", true}, {"a", "", false}, {"\xef\xbb", "", true}, {"\ufeff", UTF8, false}, {"\xff\xfe", UTF16, true},
		{"\xff\xfea", UTF16, false}, {"\xfe\xff", UTF16, false}, {"\xff\xfe\x00\x00", UTF32, false}, {"\x00\x00\xfe\xff", UTF32, false},
	} {
		if m, ok := Of([]byte(c.head)); m.Name != c.name || ok != (c.name != "") || Undecided([]byte(c.head)) != c.undecided {
			t.Errorf("%q is %q, undecided: %v", c.head, m.Name, Undecided([]byte(c.head)))
		}
	}
}
