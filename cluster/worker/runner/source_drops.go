package runner

// A source task stores its count of dead letters, and the warnings of a history.Reporter, in a row before the offsets that pass them:
//
//	degraded/0   {"note":" dropped=2,1700000005000,dead+letter,…","incidents":{"1735289204":{"warning":"…","at":1700000005}}}
//
// Like its outputs, the row of a task that the connector no longer has goes to another task.

import (
	"context"
	"encoding/json"
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/millstream-io/millstream/topology/connect/origin"
	"github.com/millstream-io/millstream/topology/task"
)

const (
	degradedPrefix = "degraded/" // followed by TASK
	// maxSourceIncidents keeps the row small. Further warnings end with their attempt.
	maxSourceIncidents = 100
)

type degradedRow struct {
	Note      string              `json:"note,omitempty"` // of task.Drops
	Incidents map[uint32]incident `json:"incidents,omitempty"`
}

// degradedRows has the stored rows, by task.
type degradedRows map[int]degradedRow

func degradedKey(number int) []byte { return []byte(degradedPrefix + strconv.Itoa(number)) }

// apply ignores the rows of other kinds.
func (rows degradedRows) apply(row origin.Row) error {
	text, ok := strings.CutPrefix(string(row.Key), degradedPrefix)
	if !ok {
		return nil
	}
	number, err := strconv.ParseUint(text, 10, 31)
	var value degradedRow
	switch {
	case row.Value == nil:
		delete(rows, int(number))
	case err != nil || json.Unmarshal(row.Value, &value) != nil:
		return errors.New("it does not say what a task has dropped")
	default:
		rows[int(number)] = value
	}
	return nil
}

// sourceDrops is one task's row. Only the writer uses drops and stored.
type sourceDrops struct {
	drops  task.Drops
	stored struct {
		drops     task.Drops
		incidents *map[uint32]incident
	}
	incidents atomic.Pointer[map[uint32]incident] // the plugin's goroutine replaces the map
}

// adoptDrops starts from the stored rows of this task, and returns the rows that merge them if there are several.
func (w *writer) adoptDrops(stored degradedRows) (rows []origin.Row) {
	d, incidents := &w.dropped, map[uint32]incident{}
	for number, row := range stored {
		if number%w.Task.Count != w.Task.Number {
			continue
		}
		d.drops = d.drops.Plus(w.Task.Now(), task.ReadDrops(row.Note))
		maps.Copy(incidents, row.Incidents)
		if number != w.Task.Number {
			rows = append(rows, origin.Row{Key: degradedKey(number)})
		}
	}
	d.incidents.Store(&incidents)
	w.resumeDegraded(d.drops)
	if len(rows) > 0 {
		return append(w.changedDrops(), rows...)
	}
	d.stored.drops, d.stored.incidents = d.drops, &incidents
	return nil
}

// countDeadLetters adds dead letters that are durable.
func (w *writer) countDeadLetters(records int64) {
	if records > 0 {
		w.dropped.drops = w.dropped.drops.Plus(w.Task.Now(), w.deadLetterDrops(records))
	}
}

// changedDrops returns the task's row if it is due. A task that cannot write it must end.
func (w *writer) changedDrops() []origin.Row {
	d := &w.dropped
	incidents := d.incidents.Load()
	if d.drops == d.stored.drops && incidents == d.stored.incidents {
		return nil
	}
	d.stored.drops, d.stored.incidents = d.drops, incidents
	value, _ := json.Marshal(degradedRow{d.drops.Note(), *incidents}) // numbers and text cannot fail
	return []origin.Row{{Key: degradedKey(w.Task.Number), Value: value}}
}

// saveIncidents precedes the records. After a crash those are not transformed again, so a warning about them would not return.
func (w *writer) saveIncidents(ctx context.Context) error {
	if w.dropped.incidents.Load() == w.dropped.stored.incidents {
		return nil
	}
	return w.sendRows(ctx, w.positions, w.changedDrops())
}

// keepIncident has the writer store a warning with its next rows.
func (r *source) keepIncident(subject, warning string) {
	id, all := crc32.ChecksumIEEE([]byte(subject)), maps.Clone(*r.incidents.Load())
	maps.DeleteFunc(all, func(_ uint32, i incident) bool { return !r.isRecent(i.At) })
	if _, known := all[id]; known || len(all) < maxSourceIncidents {
		r.reported[id], all[id] = r.Task.Now(), incident{r.shown([]string{warning})[0], r.Task.Now().Unix()}
		r.incidents.Store(&all)
	}
}

// earlierIncidents returns the recent warnings that this plugin does not have itself.
func (r *source) earlierIncidents() (warnings []string) {
	for id, i := range *r.incidents.Load() {
		if r.isRecent(i.At) && r.reported[id].IsZero() {
			warnings = append(warnings, i.Warning)
		}
	}
	slices.Sort(warnings)
	return warnings
}
