package traffic

import (
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
)

func client(id string) caller.Who { return caller.Who{ClientID: id, Remote: "127.0.0.1:1"} }

// Goal: clients are counted under a name that is text, the engine and the console's reads are not. Method: one record of each.
func TestWhoIsCounted(t *testing.T) {
	table := New()
	table.Writer(caller.Local("app"), "t").Add(1, 1)
	table.Reader(caller.Local("app"), "t").Add(1, 1)
	table.Reader(client(Console), "t").Add(1, 1)
	table.Writer(client("refused"), "t")
	(*Table)(nil).Reader(client("a"), "t").Add(1, 1)
	want := map[string]bool{Console: true, Nameless: true, "a\uFFFD": true, strings.Repeat("y", maxClientBytes): true}
	for _, id := range []string{Console, "", "a\xff", strings.Repeat("y", 30_000)} {
		table.Writer(client(id), "t").Add(2, 20)
	}
	flows := table.Flows()
	for _, f := range flows {
		if !want[f.Client] || f.Reads || f.Records != 2 || f.Bytes != 20 {
			t.Errorf("listed: %+v", f)
		}
	}
	if len(flows) != len(want) {
		t.Errorf("%d flows, want %d", len(flows), len(want))
	}
}

// Goal: a full table loses no record, and has room again after a minute. Method: four writers with far more pairs than slots, in fake time.
func TestFullTableKeepsSumsAndForgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := New()
		var writers sync.WaitGroup
		for range 4 {
			writers.Go(func() {
				for i := range 2 * slots {
					table.Writer(client(strconv.Itoa(i)), strconv.Itoa(i)).Add(1, 0)
				}
			})
		}
		writers.Wait()
		flows, sum, other := table.Flows(), int64(0), false
		for _, f := range flows {
			sum, other = sum+f.Records, other || f.Client == Other && f.Topic == Other
		}
		if sum != 4*2*slots || !other || len(flows) > slots+otherSlots+1 {
			t.Fatalf("%d records in %d flows, with the rest: %v", sum, len(flows), other)
		}
		<-time.After((keepSeconds + 1) * time.Second)
		table.Writer(client("0"), "0").Add(7, 0)
		if flows = table.Flows(); len(flows) != 1 || flows[0].Client != "0" || flows[0].Records != 7 {
			t.Fatalf("after a minute: %d flows, first %+v", len(flows), flows[0])
		}
	})
}

// Goal: counting does not allocate. Method: AllocsPerRun on a pair that is known.
func TestCountingDoesNotAllocate(t *testing.T) {
	table, who := New(), client("shop")
	if n := testing.AllocsPerRun(100, func() { table.Writer(who, "orders").Add(1, 1) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkCount(b *testing.B) {
	table, who := New(), client("shop")
	b.ReportAllocs()
	for b.Loop() {
		table.Writer(who, "orders").Add(1, 100)
	}
}
