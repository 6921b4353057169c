//go:build integration

package groups

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

type partition struct {
	topic string
	index int32
}

type position struct {
	partition
	offset int64
}

type content struct{ key, value string }

// event is a line that a worker has reported; doc.go lists the kinds.
type event struct {
	worker, kind string
	position
	deliveries int
}

// history is events in causal order.
type history []event

func parseHistory(text string) (h history) {
	for line := range strings.Lines(text) {
		var e event
		_, _ = fmt.Sscan(line, &e.worker, &e.kind, &e.topic, &e.index, &e.offset, &e.deliveries) // most kinds have fewer fields
		h = append(h, e)
	}
	return h
}

func (h history) of(kinds ...string) history {
	return h.where(func(e event) bool { return slices.Contains(kinds, e.kind) })
}

func (h history) by(worker string) history {
	return h.where(func(e event) bool { return e.worker == worker })
}

func (h history) where(matches func(event) bool) (found history) {
	for _, e := range h {
		if matches(e) {
			found = append(found, e)
		}
	}
	return found
}

func (h history) ownedBy(worker string) map[partition]bool {
	owned := map[partition]bool{}
	for _, e := range h.of("assigned", "revoked", "lost").by(worker) {
		if e.kind == "assigned" {
			owned[e.partition] = true
		} else {
			delete(owned, e.partition)
		}
	}
	return owned
}

// checkOwners finds a partition with two owners, and a read by a worker that is not the owner.
func (h history) checkOwners() error {
	owners := map[partition]string{}
	for i, e := range h {
		switch owner := owners[e.partition]; {
		case e.kind == "assigned" && owner != "" && owner != e.worker:
			return fmt.Errorf("event %d: %v has two owners, %s and %s", i+1, e.partition, owner, e.worker)
		case e.kind == "assigned":
			owners[e.partition] = e.worker
		case e.kind == "read" && owner != e.worker:
			return fmt.Errorf("event %d: %s read %v, whose owner is %q", i+1, e.worker, e.position, owner)
		case (e.kind == "revoked" || e.kind == "lost") && owner == e.worker:
			delete(owners, e.partition)
		}
	}
	return nil
}

func endsOf(written map[position]content) map[partition]int64 {
	ends := map[partition]int64{}
	for p := range written {
		ends[p.partition] = max(ends[p.partition], p.offset+1)
	}
	return ends
}

// checkReads finds skipped and unread records. Records may be read again.
func (h history) checkReads(written map[position]content) error {
	next := map[partition]int64{}
	for _, e := range h.of("read") {
		if e.offset > next[e.partition] {
			return fmt.Errorf("%s skipped from offset %d to %v", e.worker, next[e.partition], e.position)
		}
		next[e.partition] = max(next[e.partition], e.offset+1)
	}
	if ends := endsOf(written); !maps.Equal(next, ends) {
		return fmt.Errorf("read up to %v, written up to %v", next, ends)
	}
	return nil
}

// checkCopies finds missing, duplicate and reordered copies.
func checkCopies(written map[position]content, copies map[partition][]content) error {
	total := 0
	for p, contents := range copies {
		for i, got := range contents {
			if want := written[position{p, int64(i)}]; got != want {
				return fmt.Errorf("copy %d of %v is %v, want %v", i, p, got, want)
			}
		}
		total += len(contents)
	}
	if total != len(written) {
		return fmt.Errorf("%d copies of %d records", total, len(written))
	}
	return nil
}

// checkShared finds records that were neither accepted nor dead-lettered, and confirmed acknowledgements that did not last.
//
// A worker may report an earlier delivery late, from its buffer. So a redelivery is known by its higher count, or, if the broker has
// lost the count too, by a second confirmation.
func (h history) checkShared(written, deadLetters map[position]content) error {
	accepted, confirmed := map[position]bool{}, map[position]event{}
	for _, e := range h {
		switch first, done := confirmed[e.position]; {
		case done && (e.kind == "confirmed" || e.kind == "acquired" && e.deliveries > first.deliveries):
			return fmt.Errorf("redelivered: %v after %v", e, first)
		case e.kind == "confirmed":
			confirmed[e.position] = e
		case e.kind == "accepted":
			accepted[e.position] = true
		}
	}
	for p, letter := range deadLetters {
		if e, done := confirmed[p]; done {
			return fmt.Errorf("dead-lettered in spite of %v", e)
		}
		if letter != written[p] {
			return fmt.Errorf("the dead letter of %v is %v, want %v", p, letter, written[p])
		}
	}
	for p, record := range written {
		if _, dead := deadLetters[p]; !dead && !accepted[p] {
			return fmt.Errorf("%v %v was neither accepted nor dead-lettered: %v", p, record, h.where(func(e event) bool { return e.position == p }))
		}
	}
	return nil
}
