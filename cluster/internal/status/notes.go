package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
)

// Damage implements cluster.Member.Damage.
func (r *Reporter) Damage() broker.DamageReport {
	report := broker.DamageReport{Lost: []broker.LostClass{}, ReadOnly: []broker.ReadOnlyPartition{}, Ranges: []broker.DamagedRange{}}
	if !r.Ready() {
		return report
	}
	for _, d := range r.parts.Storage.Log.Damaged() {
		report.Lost = append(report.Lost, broker.LostClass{Class: d.Class.String(), From: d.From, To: d.To, Reason: d.Reason})
	}
	here := r.parts.Directory.Residents()
	report.ReadOnly = r.parts.Directory.ReadOnly()
	report.Ranges = slices.DeleteFunc(r.parts.Storage.Damage.List(), func(d broker.DamagedRange) bool {
		p := here.Get(d.Replica)
		if p == nil {
			return true
		}
		v := p.View() // what lies before the log start is nobody's loss any more
		return v != nil && d.To >= 0 && d.To < v.LogStart && d.First > 0
	})
	report.Unlisted = r.parts.Storage.Damage.Total() - r.parts.Storage.Damage.Listed()
	return report
}

// Notes is what an operator should know of a member that does its work.
func (r *Reporter) Notes() []string {
	notes := r.c.Notes()
	if !r.Ready() {
		return notes
	}
	notes = append(notes, r.services.Load().SecurityNotes()...)
	notes = append(notes, connectNotes(r.services.Load().Connect, r.c.Now())...)
	for i, topic := range RelaxedOf(r.parts.Table()) {
		if i == maxUnready {
			notes = append(notes, "relaxed: there are more such topics")
			break
		}
		notes = append(notes, "relaxed: "+topic.String())
	}
	report := r.Damage()
	for _, d := range report.Lost {
		notes = append(notes, fmt.Sprintf("class %s lost durable writes (%s) and takes no more: see /damage", d.Class, d.Reason))
	}
	for i, d := range report.Ranges {
		if i == maxUnready {
			return append(notes, fmt.Sprintf("%d more damaged ranges: see /damage", len(report.Ranges)-i+report.Unlisted))
		}
		notes = append(notes, "damaged: "+d.String())
	}
	return notes
}

// FailingWarnAfter is how long a task may keep failing before the health check reports it.
const FailingWarnAfter = 30 * time.Second

// connectNotes omits the errors themselves: a health check needs no authentication.
func connectNotes(w *worker.Worker, now time.Time) (notes []string) {
	for _, t := range connectorTasks(w) {
		var trouble string
		switch {
		case t.State == report.Failed:
			trouble = "has failed"
		case t.State == report.Paused && t.Reason != "":
			trouble = "is held back"
		case !t.FailingSince.IsZero() && now.Sub(t.FailingSince) >= FailingWarnAfter:
			trouble = "has made no progress since " + t.FailingSince.UTC().Format(time.RFC3339)
		default:
			continue
		}
		if len(notes) == maxUnready {
			return append(notes, "there are more connectors that make no progress")
		}
		notes = append(notes, fmt.Sprintf("task %d of connector %s %s: see its status", t.ID, t.Connector, trouble))
	}
	return notes
}

// AllNotes adds what the cluster's object store and backups need, which the live feed has among its health checks.
func (r *Reporter) AllNotes() []string {
	return slices.Concat(r.Notes(), r.StoreNotes(), r.BackupNotes())
}

// LivePart is the node's own status in the live feed.
func (r *Reporter) LivePart() *live.Part {
	d := r.Damage()
	return &live.Part{
		FreeBytes: r.parts.Storage.Log.Free(), Reasons: r.Unhealthy(), Notes: r.Notes(),
		Damaged: int64(len(d.Lost) + len(d.ReadOnly) + len(d.Ranges) + d.Unlisted),
	}
}
