package cluster

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
)

// What is told of damage; see package broker.
type (
	DamageReport      = broker.DamageReport
	LostClass         = broker.LostClass
	ReadOnlyPartition = broker.ReadOnlyPartition
	DamagedRange      = broker.DamagedRange
)

// Damage says what is known to be damaged: what was found at start, and what readers have met since. It does
// not look for more and does not block. It is safe for concurrent use; before the member is ready it may not
// tell everything.
func (m *Member) Damage() DamageReport {
	r := DamageReport{Lost: []LostClass{}, ReadOnly: []ReadOnlyPartition{}, Ranges: []DamagedRange{}}
	if !m.ready.Load() {
		return r
	}
	for _, d := range m.store.Damaged() {
		r.Lost = append(r.Lost, LostClass{Class: d.Class.String(), From: d.From, To: d.To, Reason: d.Reason})
	}
	here := m.directory.here.Load()
	if m.directory.anyReadOnly.Load() {
		r.ReadOnly = readOnlyAmong(here)
	}
	r.Ranges = slices.DeleteFunc(m.damage.list(), func(d DamagedRange) bool {
		p := here.byID[d.Replica]
		if p == nil {
			return true
		}
		v := p.view.Load() // what lies before the log start is nobody's loss any more
		return v != nil && d.To >= 0 && d.To < v.LogStart && d.First > 0
	})
	r.Unlisted = m.damage.total() - m.damage.listed()
	return r
}

// readOnlyAmong looks at every replica. What it returns is ascending, and never nil.
func readOnlyAmong(here *residents) []ReadOnlyPartition {
	all := []ReadOnlyPartition{}
	for _, p := range here.byID {
		if err := p.failed.Load(); err != nil && p.readOnly.Load() {
			all = append(all, ReadOnlyPartition{Topic: p.topicName(), Partition: p.tp.Partition, Err: (*err).Error()})
		}
	}
	slices.SortFunc(all, func(a, b ReadOnlyPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all
}

// notes is what an operator should know of a member that does its work.
func (m *Member) notes() []string {
	notes := append(m.disk.notes(), m.secretFile.notes()...)
	if !m.ready.Load() {
		return notes
	}
	notes = append(notes, m.securityNotes()...)
	notes = append(notes, connectNotes(m.connect, m.config.Now())...)
	for i, r := range relaxedOf(m.table.Load()) {
		if i == maxUnready {
			notes = append(notes, "relaxed: there are more such topics")
			break
		}
		notes = append(notes, "relaxed: "+r.String())
	}
	r := m.Damage()
	for _, d := range r.Lost {
		notes = append(notes, fmt.Sprintf("class %s lost durable writes (%s) and takes no more: see /damage", d.Class, d.Reason))
	}
	for i, d := range r.Ranges {
		if i == maxUnready {
			return append(notes, fmt.Sprintf("%d more damaged ranges: see /damage", len(r.Ranges)-i+r.Unlisted))
		}
		notes = append(notes, "damaged: "+d.String())
	}
	return notes
}
