package dataflow

import (
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
)

// store is a state store of operators.
type store struct {
	handle topology.Store[[]byte, []byte]
	ttlMs  int64 // 0: it does not expire
	// windows, if set, makes it a window store: keys begin with the start of a window, and expire with it.
	windows *topology.Windows
}

// store declares and reports a state store. STATE_TTL applies if it has no bound.
func (l *lowering) store(name, holds, bound string, opts ...topology.StoreOption) store {
	s := store{handle: topology.KV[[]byte, []byte](name, borrowedBytes{}, borrowedBytes{}, append(opts, l.storeOptions()...)...)}
	if s.ttlMs = l.ttlMs(bound); s.ttlMs > 0 {
		bound = "STATE_TTL, once idle"
	}
	l.plan.Stores = append(l.plan.Stores, Store{Name: name, Holds: holds, Bound: bound})
	l.note("store", name, s.ttlMs)
	return s
}

func (s store) windowHandle() topology.WindowStore[[]byte, []byte] {
	return topology.WindowKV[[]byte, []byte](s.handle.Name(), borrowedBytes{}, borrowedBytes{}, topology.ForWindows(*s.windows))
}

// using connects a processor to the store.
func (s store) using() topology.Option {
	if s.windows != nil {
		return topology.Using(s.windowHandle())
	}
	return topology.Using(s.handle)
}

func (l *lowering) ttlMs(bound string) int64 {
	if bound != "" {
		return 0
	}
	return l.query.StateTTLMs
}

func (l *lowering) storeOptions() []topology.StoreOption {
	if l.transient {
		return []topology.StoreOption{topology.InMemory(), topology.ChangelogOff()}
	}
	return nil
}

// borrowedBytes is a serde of bytes that does not copy what it decodes.
type borrowedBytes struct{}

func (borrowedBytes) Format() string                                { return "bytes" }
func (borrowedBytes) Decode(b []byte, _ serde.Info) ([]byte, error) { return b, nil }

func (borrowedBytes) Append(dst []byte, _ serde.Info, b []byte) ([]byte, error) {
	return append(dst, b...), nil
}

// open returns the task's part of the store.
func (s store) open(ctx topology.StoreContext) (operator.Store, error) {
	rows, err := topology.Open(ctx, s.handle)
	return openStore{rows}, err
}

type openStore struct {
	rows *topology.KeyValue[[]byte, []byte]
}

func (s openStore) Get(key []byte) ([]byte, int64, bool, error) {
	value, at, ok, err := s.rows.GetAt(key)
	return value, at.UnixMilli(), ok, err
}

func (s openStore) Put(key, value []byte, timeMs int64) error {
	return s.rows.PutAt(key, value, time.UnixMilli(timeMs))
}

func (s openStore) Delete(key []byte) error { return s.rows.Delete(key) }

func (s openStore) Keys(lo, hi []byte, visit func([]byte) bool) error {
	entries := s.rows.Range(lo, hi)
	entries.Rows()(func(key, _ []byte) bool { return visit(key) })
	return entries.Err()
}
