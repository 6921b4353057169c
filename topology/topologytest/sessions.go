package topologytest

import (
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/window"
)

// StoreSessions returns the current sessions of one key, including open ones, in order and with times in UTC; see Store.
func StoreSessions[K, V any](d *Driver, s topology.SessionStore[K, V], key K) []Pair[topology.Session[K], V] {
	d.t.Helper()
	if d.topo.Graph().JSON {
		s = s.OrJSON()
	}
	_, lo, hi, err := s.Bounds(d.topo.App(), key, time.Time{}, time.Time{})
	if err != nil {
		d.t.Fatalf("topologytest: encode a key of store %s: %v", s.Name(), err)
	}
	return sessionsBetween(d, s, lo, hi)
}

// StoreAllSessions is StoreSessions for all keys, by task and then by key.
func StoreAllSessions[K, V any](d *Driver, s topology.SessionStore[K, V]) []Pair[topology.Session[K], V] {
	d.t.Helper()
	if d.topo.Graph().JSON {
		s = s.OrJSON()
	}
	lo, hi := window.AllSessions()
	return sessionsBetween(d, s, lo, hi)
}

func sessionsBetween[K, V any](d *Driver, s topology.SessionStore[K, V], lo, hi []byte) (all []Pair[topology.Session[K], V]) {
	d.t.Helper()
	d.rows(s.Name(), func(key, row []byte) error {
		if string(key) < string(lo) || string(key) >= string(hi) {
			return nil
		}
		session, v, _, err := s.DecodeRow(d.topo.App(), key, row)
		session.Start, session.End = session.Start.UTC(), session.End.UTC()
		all = append(all, P(session, v))
		return err
	})
	return all
}
