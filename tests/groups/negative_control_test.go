//go:build integration

package groups

import (
	"fmt"
	"strings"
	"testing"
)

// Goal: each checker passes a correct history and finds each fault that it is there for. Method: histories of two records.
func TestCheckersFindFaults(t *testing.T) {
	p, first, second := partition{"t", 0}, content{"accept", "0"}, content{"reject", "1"}
	written, dead := map[position]content{{p, 0}: first, {p, 1}: second}, map[position]content{{p, 1}: second}
	h := func(events string) history { return parseHistory(strings.ReplaceAll(events, "; ", "\n")) }
	copied := func(copies ...content) error { return checkCopies(written, map[partition][]content{p: copies}) }
	const settled = "a acquired t 0 0 1; a accepted t 0 0; a confirmed t 0 0 1"
	for i, c := range []struct {
		got  error
		want string
	}{
		{h("a assigned t 0; a read t 0 0; a revoked t 0; b assigned t 0; b lost t 0; a assigned t 0").checkOwners(), "<nil>"},
		{h("a assigned t 0; b assigned t 0; a revoked t 0").checkOwners(), "two owners"},
		{h("a assigned t 0; b revoked t 0; b assigned t 0").checkOwners(), "two owners"},
		{h("a assigned t 0; a revoked t 0; a read t 0 0").checkOwners(), "whose owner is"},
		{h("a read t 0 0; b read t 0 0; b read t 0 1").checkReads(written), "<nil>"},
		{h("a read t 0 1; a read t 0 0").checkReads(written), "skipped"},
		{h("a read t 0 0").checkReads(written), "read up to"},
		{copied(first, second), "<nil>"},
		{copied(first), "1 copies of 2"},
		{copied(second, first), "copy 0"},
		{copied(first, second, second), "copy 2"},
		{h(settled).checkShared(written, dead), "<nil>"},
		{h(settled+"; a acquired t 0 1 1").checkShared(written, nil), "neither"},
		{h(settled+"; b acquired t 0 0 2").checkShared(written, dead), "redelivered"},
		{h(settled+"; "+settled).checkShared(written, dead), "redelivered"},
		{h(settled).checkShared(written, written), "in spite of"},
		{h(settled).checkShared(written, map[position]content{{p, 1}: first}), "the dead letter of"},
	} {
		if !strings.Contains(fmt.Sprint(c.got), c.want) {
			t.Errorf("case %d: got %v, want %q", i, c.got, c.want)
		}
	}
}
