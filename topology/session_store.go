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

// SessionStore is a typed handle of a state store with results by session; see Store. Queries and tests can read it; processors
// cannot.
type SessionStore[K, V any] struct{ decl[K, V] }

// SessionKV declares a store for results by session; see KV.
func SessionKV[K, V any](name string, key serde.Serde[K], value serde.Serde[V], opts ...StoreOption) SessionStore[K, V] {
	return SessionStore[K, V](KV(name, key, value, opts...))
}

// OrJSON returns the handle as an application with StructsAsJSON uses it; see Store.OrJSON.
func (s SessionStore[K, V]) OrJSON() SessionStore[K, V] { return SessionStore[K, V]{withJSON(s.decl)} }

// DecodeRow decodes a row of the application app into its session and result. ok is false for the operator's bookkeeping rows. A
// corrupt row gives fault.CorruptRecord.
func (s SessionStore[K, V]) DecodeRow(app string, rowKey, row []byte) (session Session[K], v V, ok bool, err error) {
	if window.Inner(rowKey) {
		return session, v, false, nil
	}
	key, start, err := window.SplitSessionKey(rowKey)
	if err != nil {
		return session, v, false, err
	}
	k, keyErr := decodeRowKey(s.decl, changelogOf(app, s.name), key)
	v, end, err := decodeRowValue(s.decl, changelogOf(app, s.name), row)
	err = errors.Join(keyErr, err)
	return Session[K]{Key: k, Start: time.UnixMilli(start), End: end}, v, err == nil, err
}

// Bounds returns the encoded key, and the range lo ≤ row key < hi of its sessions that start in [from, to). A zero to means no
// upper bound.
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

// sessionHandle adapts a SessionStore to StoreHandle. SessionStore itself does not implement that, so that Using cannot take it.
type sessionHandle[K, V any] struct{ decl[K, V] }

func (sessionHandle[K, V]) kind() plan.StoreKind  { return plan.StoreSession }
func (sessionHandle[K, V]) same(StoreHandle) bool { return false }

// SessionRange returns the sessions of one key that start in [from, to), in order, including open ones. A zero to means no upper
// bound. See Querier for consistency and errors.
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

// SessionScan returns the sessions of all keys that start in [from, to), by task and then by key; see Scan. A zero to means no
// upper bound. It also reads the sessions outside that range.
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
