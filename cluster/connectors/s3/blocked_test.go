package s3

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// warns fails the test unless the warnings, in their order, have these parts.
func warns(t *testing.T, r *connecttest.Reading, parts ...string) {
	t.Helper()
	got := r.Source.(connect.Warner).Warnings()
	if len(got) != len(parts) {
		t.Fatalf("the warnings are %q, want %q", got, parts)
	}
	for i, part := range parts {
		if !strings.Contains(got[i], part) {
			t.Errorf("%q lacks %q", got[i], part)
		}
	}
}

// Goal: an archived or denied object holds up only itself or its chain, is named, and is read once and in order when it can be.
// Method: a store that rejects three objects. Two are given out later, and one is deleted.
func TestRefusedObjectsStand(t *testing.T) {
	w := newWorld(t)
	link := func(first int) string { return fmt.Sprintf("t/0/%020d%s", first, suffixValues) }
	for name, text := range map[string]string{"a": "a", "b": "b", "c": "c", "d": "d", link(0): "0", link(1): "1", link(2): "2", "z": "z"} {
		w.put(name, text)
	}
	for name, code := range map[string]string{"b": "InvalidObjectState", "d": "AccessDenied", link(1): "AccessDenied"} {
		w.refused.Store(name, code)
	}
	r := w.source(nil)
	connecttest.Pairs(t, r.Next(4), "=a", "=c", "=0", "=z")
	w.put("zz", "later")
	connecttest.Pairs(t, r.Next(1), "=later")
	warns(t, r, `"topics/b" is archived`, `"topics/d" is denied`, link(1))
	w.refused.Delete(link(1))
	connecttest.Pairs(t, r.Next(2), "=1", "=2")
	_, err := w.store.DeleteObject("bucket", "topics/d")
	must(t, err)
	w.refused.Delete("b")
	connecttest.Pairs(t, r.Next(1), "=b")
	warns(t, r, `"topics/d" was deleted`)
}

// Goal: a line above the limit stops its object before it, also in the next task attempt, until the object is replaced; a source
// offset that an older release has left after such a line continues.
// Method: a line that is too long between two short ones.
func TestLongLineStands(t *testing.T) {
	w := newWorld(t)
	w.put("1", packed("before\n"+strings.Repeat("x", maxLineBytes+200_000)+"\nafter\n"))
	w.put("2", "other")
	first := w.source(nil)
	connecttest.Pairs(t, first.Next(2), "=before", "=other")
	warns(t, first, `"topics/1" has more than 32 MiB in line 2`)

	old := first.Positions["topics/1"]
	old.At[1]++
	connecttest.Pairs(t, w.source(map[string]connect.Position{old.Where: old}).Next(1), "=after")

	w.put("3", "next")
	second := w.source(first.Positions)
	got := second.Next(1)
	if string(got[0].Value.Tree.([]byte)) != "next" {
		t.Fatal(got)
	}
	warns(t, second, `"topics/1"`)
	w.put("1", "mended")
	connecttest.Pairs(t, second.Next(1), "=mended")
	warns(t, second)
}

// Goal: an object that is packed in a way that is not read is one bad record.
// Method: the first bytes of such formats before many line feeds, one of them inside gzip; text that begins alike is the control.
func TestPackedObjects(t *testing.T) {
	w := newWorld(t)
	rest := strings.Repeat("x\n", 50)
	heads := []string{"PK\x03\x04", "\x28\xb5\x2f\xfd", "BZh91AY&SY", "PAR1\x15", strings.Repeat("\x00", 257) + "ustar\x00"}
	for i, head := range heads {
		w.put(fmt.Sprint(i), head+rest)
	}
	w.put("y", packed(heads[4]+rest))
	w.put("z", "PK and BZh\n")
	r := w.source(nil)
	for _, bad := range r.Next(len(heads) + 1) {
		if bad.Bad == nil || !strings.Contains(bad.Bad.Error(), "unpack it") {
			t.Fatal(bad)
		}
	}
	connecttest.Pairs(t, r.Next(1), "=PK and BZh")
}
