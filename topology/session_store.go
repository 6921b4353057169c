package topology

import (
	"context"
	"errors"
	"iter"
	"math"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/query"
	"github.com/millstream-io/millstream/topology/window"
)

// SessionStore is a store of results by session, with the types of its keys and values; see Store. Queries and tests read
// it; processors cannot.
type SessionStore[K, V any] struct{ decl[K, V] }

// SessionKV declares a store for results by session; see KV.
func SessionKV[K, V any](name string, key serde.Serde[K], value serde.Serde[V], opts ...StoreOption) SessionStore[K, V] {
	return SessionStore[K, V](KV(name, key, value, opts...))
}

// OrJSON is the handle as an application with StructsAsJSON has it; see Store.OrJSON.
func (s SessionStore[K, V]) OrJSON() SessionStore[K, V] { return SessionStore[K, V]{withJSON(s.decl)} }

// DecodeRow returns the session of a row in the application app, and its result. ok is false for the rows with which the
// operator keeps its place. The error of a damaged row is fault.CorruptRecord.
func (s SessionStore[K, V]) DecodeRow(app string, rowKey, row []byte) (session Session[K], v V, ok bool, err error) {
	if window.Inner(rowKey) {
		return session, v, false, nil
	}
	key, start, err := window.SplitSessionKey(rowKey)
	if err != nil {
		return session, v, false, err
	}
	k, keyErr := decodeRowKey(s.decl, app, key)
	v, end, err := decodeRowValue(s.decl, app, row)
	err = errors.Join(keyErr, err)
	return Session[K]{Key: k, Start: time.UnixMilli(start), End: end}, v, err == nil, err
}

// Bounds returns the encoded key, and between which row keys its sessions stand that begin at from or later, and before to:
// lo ≤ row key < hi. A zero to has no upper bound.
func (s SessionStore[K, V]) Bounds(app string, k K, from, to time.Time) (key, lo, hi []byte, err error) {
	if key, err = queryKey(s.decl, app, k); err != nil {
		return nil, nil, nil, err
	}
	first, behind := startsBetween(from, to)
	return key, window.AppendSessionKey(nil, key, first), window.AppendSessionKey(nil, key, behind), nil
}

func startsBetween(from, to time.Time) (first, behind int64) {
	if to.IsZero() {
		return max(from.UnixMilli(), 0), math.MaxInt64
	}
	return max(from.UnixMilli(), 0), max(to.UnixMilli(), 0)
}

// sessionHandle is a SessionStore as a StoreHandle, which it is not itself so that Using does not take it.
type sessionHandle[K, V any] struct{ decl[K, V] }

func (sessionHandle[K, V]) kind() plan.StoreKind  { return plan.StoreSession }
func (sessionHandle[K, V]) same(StoreHandle) bool { return false }

// SessionRange returns the sessions of one key that begin at from or later, and before to, in their order: open ones too. A
// zero to has no upper bound. See Querier for what it sees and for errors.
func SessionRange[K, V any](
	ctx context.Context, q Querier, app string, s SessionStore[K, V], k K, from, to time.Time, opts ...QueryOption,
) iter.Seq2[Row[Session[K], V], error] {
	s = s.OrJSON()
	key, lo, hi, err := s.Bounds(app, k, from, to)
	if err != nil {
		return refuseRows[Row[Session[K], V]](err)
	}
	scan := scanOf(targetOf(s.decl, app, plan.StoreSession), lo, hi, opts)
	scan.Of = key
	return s.sessions(ctx, q, scan, from, to)
}

// SessionScan returns the sessions of all keys that begin at from or later, and before to, task by task and key by key; see
// Scan. A zero to has no upper bound. It reads the other sessions on its way.
func SessionScan[K, V any](
	ctx context.Context, q Querier, app string, s SessionStore[K, V], from, to time.Time, opts ...QueryOption,
) iter.Seq2[Row[Session[K], V], error] {
	s = s.OrJSON()
	lo, hi := window.AllSessions()
	return s.sessions(ctx, q, scanOf(targetOf(s.decl, app, plan.StoreSession), lo, hi, opts), from, to)
}

func (s SessionStore[K, V]) sessions(
	ctx context.Context, q Querier, scan query.Scan, from, to time.Time,
) iter.Seq2[Row[Session[K], V], error] {
	first, behind := startsBetween(from, to)
	return scanRows(ctx, q, scan, func(raw query.Row, _ time.Duration) (r Row[Session[K], V], ok bool, err error) {
		r.Key, r.Value, ok, err = s.DecodeRow(scan.App, raw.Key, raw.Value)
		r.Time, r.Partition = r.Key.End, raw.Partition
		start := r.Key.Start.UnixMilli()
		return r, ok && first <= start && start < behind, err
	})
}
