//go:build integration && linux

package overload

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
)

const (
	customers = 16
	textBytes = 950
)

// filler is letters that hardly compress. It is the same in every process.
var filler = func() []byte {
	letters, random := make([]byte, 8*mib), rand.New(rand.NewPCG(1, 1))
	for i := range letters {
		letters[i] = 'a' + byte(random.IntN(26))
	}
	return letters
}()

func customerOf(n int) string { return fmt.Sprint("c", n%customers) }
func amountOf(n int) int      { return n % 97 }

// row is the value of record n: about 1 KB of JSON.
func row(n int) []byte {
	from := n * 7919 % (len(filler) - textBytes)
	return fmt.Appendf(nil, `{"n":%d,"customer":"%s","amount":%d,"text":"%s"}`, n, customerOf(n), amountOf(n), filler[from:from+textBytes])
}

// ledger checks the rows that a consumer gets.
type ledger struct {
	stride  int  // row n must come after row n-stride, which is in the same partition; 0 allows any order
	repeats bool // a row may come again
	seen    map[int]bool
}

func (l *ledger) add(value []byte) error {
	var n int
	if _, err := fmt.Sscanf(string(value[:min(len(value), 24)]), `{"n":%d`, &n); err != nil || n < 0 || !bytes.Equal(value, row(n)) {
		return fmt.Errorf("nobody wrote the record %.60q", value)
	}
	if l.seen[n] && !l.repeats {
		return fmt.Errorf("record %d came twice", n)
	}
	if l.stride > 0 && n >= l.stride && !l.seen[n-l.stride] {
		return fmt.Errorf("record %d came without record %d before it", n, n-l.stride)
	}
	if l.seen == nil {
		l.seen = map[int]bool{}
	}
	l.seen[n] = true
	return nil
}

// holdsExactly checks that the rows from 0 to count-1 have come, and no others.
func (l *ledger) holdsExactly(count int) error {
	for n := range count {
		if !l.seen[n] {
			return fmt.Errorf("record %d is missing; %d of %d have come", n, len(l.seen), count)
		}
	}
	if len(l.seen) != count {
		return fmt.Errorf("%d records have come, of %d that were written", len(l.seen), count)
	}
	return nil
}

// totals is the content of the view, by customer.
type totals map[string]total

type total struct{ count, sum int }

// totalsOf computes the view of the first count rows.
func totalsOf(count int) totals {
	all := totals{}
	for n := range count {
		before := all[customerOf(n)]
		all[customerOf(n)] = total{before.count + 1, before.sum + amountOf(n)}
	}
	return all
}

func (t totals) rows() (count int) {
	for _, one := range t {
		count += one.count
	}
	return count
}

func (t totals) equalsRows(count int) error {
	if want := totalsOf(count); !maps.Equal(t, want) {
		return fmt.Errorf("the view has %v, and a plain computation %v", t, want)
	}
	return nil
}

// Goal: the ledger finds every way in which a consumer can get the wrong records. Method: four rows in two partitions, with one
// fault at a time.
func TestCheckerOfRecords(t *testing.T) {
	changed := row(2)
	changed[100] ^= 1
	for _, c := range []struct {
		name   string
		ledger ledger
		values [][]byte
		right  bool
	}{
		{"complete", ledger{stride: 2}, [][]byte{row(1), row(0), row(2), row(3)}, true},
		{"allowed repeat", ledger{repeats: true}, [][]byte{row(3), row(0), row(1), row(0), row(2)}, true},
		{"repeat", ledger{stride: 2}, [][]byte{row(0), row(1), row(0), row(2), row(3)}, false},
		{"reordered", ledger{stride: 2}, [][]byte{row(2), row(0), row(1), row(3)}, false},
		{"lost", ledger{repeats: true}, [][]byte{row(0), row(1), row(1), row(3)}, false},
		{"changed", ledger{stride: 2}, [][]byte{row(0), row(1), changed, row(3)}, false},
		{"never written", ledger{stride: 2}, [][]byte{row(0), row(1), row(2), row(3), row(4)}, false},
	} {
		right := true
		for _, value := range c.values {
			right = c.ledger.add(value) == nil && right
		}
		if right = right && c.ledger.holdsExactly(4) == nil; right != c.right {
			t.Errorf("%s: accepted is %v", c.name, right)
		}
	}
}

// Goal: the check of the view finds a lost row, a repeated row and a wrong sum. Method: the totals of other rows.
func TestCheckerOfView(t *testing.T) {
	if err := (totals{"c0": {1, 0}, "c1": {1, 1}, "c2": {1, 2}}).equalsRows(3); err != nil {
		t.Error(err)
	}
	for _, wrong := range []totals{totalsOf(2), totalsOf(4), {"c0": {1, 0}, "c1": {1, 1}, "c2": {1, 3}}} {
		if wrong.equalsRows(3) == nil {
			t.Errorf("%v is accepted", wrong)
		}
	}
}
