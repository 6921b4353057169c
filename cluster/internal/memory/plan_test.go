package memory

import (
	"math"
	"testing"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
)

func everything(limit int64) Settings {
	return Settings{Limit: limit, SQL: true, Connectors: true, Tiering: true}
}

// Goal: from the 384 MiB of a container of 512 on, all shares fit together, and none shrinks when the limit grows. Method: every limit
// in steps of 16 MiB, with all features.
func TestSharesFit(t *testing.T) {
	var before Plan
	for limit := int64(384 * mib); limit <= 64<<30; limit += 16 * mib {
		p := Divide(everything(limit))
		if p.Overcommitted() || p.spare() < 0 {
			t.Fatalf("%d MiB are overcommitted: %+v", limit/mib, p)
		}
		if p.Query > budget.NewPool(p.Queries).ClientLimit() {
			t.Fatalf("a query of %d bytes does not fit into %d", p.Query, p.Queries)
		}
		if p.State < before.State || p.Query < before.Query || p.TailCache < before.TailCache || p.Tasks < before.Tasks-mib {
			t.Fatalf("%+v has less than %+v", p, before)
		}
		before = p
	}
}

// Goal: defaults shrink only where they cannot fit. Method: the 1,536 MiB of a container of 2 GiB, and the 384 of one of 512.
func TestDefaults(t *testing.T) {
	p := Divide(everything(1536 * mib))
	if p.InFlight() != 384*mib || p.State != DefaultStateBytes || p.TailCache != DefaultTailCacheBytes || p.Query != DefaultQueryBytes {
		t.Errorf("defaults that fit have changed: %+v", p)
	}
	p = Divide(everything(384 * mib))
	if p.InFlight() != 96*mib || p.State >= DefaultStateBytes || p.Query >= DefaultQueryBytes {
		t.Errorf("defaults that do not fit have stayed: %+v", p)
	}
	if p = Divide(everything(4 << 30)); p.Uploads() != 8 || p.RemoteChunks() != 64*mib || p.ReadCache != 64*mib {
		t.Errorf("a large node has less than the defaults: %+v", p)
	}
	if p = Divide(Settings{Limit: 384 * mib}); p.Queries+p.Connectors+p.Tiering != 0 {
		t.Errorf("features that the node lacks have a share: %+v", p)
	}
}

// Goal: explicit settings win, and the plan says if they are too much. Method: settings above the limit, up to the largest number.
func TestExplicitSettings(t *testing.T) {
	for _, query := range []int64{1 << 30, math.MaxInt64} {
		s := everything(384 * mib)
		s.InFlight, s.State, s.TailCache, s.Query = 100*mib+1, DefaultStateBytes, 1<<16, query
		p := Divide(s)
		if p.InFlight() != s.InFlight || p.State != s.State || p.TailCache != s.TailCache || p.Query != s.Query {
			t.Errorf("%+v has changed %+v", p, s)
		}
		if !p.Overcommitted() || budget.NewPool(p.Queries).ClientLimit() < 1<<30 || p.Tasks <= 0 {
			t.Errorf("plan is %+v", p)
		}
	}
}

// Goal: a query can reach an explicit limit beside its buffers, and a low one does not shrink the share. Method: limits around the default.
func TestExplicitQueryLimit(t *testing.T) {
	for _, limit := range []int64{384 * mib, 1536 * mib} {
		for _, query := range []int64{1, 64 * mib, DefaultQueryBytes - queryBufferBytes - 1, DefaultQueryBytes} {
			s := everything(limit)
			usual := Divide(s)
			s.Query = query
			if p := Divide(s); p.Query != query || p.Queries < usual.Queries || budget.NewPool(p.Queries).ClientLimit() < query+queryBufferBytes {
				t.Errorf("%+v gives %+v", s, p)
			}
		}
	}
}

// Goal: a high limit for one query takes nothing from the other shares. Method: the same machine with and without it.
func TestLargeQueryLimit(t *testing.T) {
	s := everything(16 << 30)
	want := Divide(s)
	s.Query = 8 << 30
	got := Divide(s)
	if want.Query, want.Queries = got.Query, got.Queries; got != want || got.Query != s.Query {
		t.Errorf("plan is %+v, want %+v", got, want)
	}
	if s.InFlight, s.State = math.MaxInt64, math.MaxInt64; !Divide(s).Overcommitted() {
		t.Error("the largest settings fit")
	}
}
