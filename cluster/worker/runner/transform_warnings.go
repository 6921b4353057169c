package runner

// Transforms can make a target differ from its source without an error, in three ways:
//
//   - A step reports that it has changed or missed a value; see connect.Record.Warn. That is an incident of a source or a sink.
//   - A step names a field that no record has had. That ends with the first record that has it.
//   - A filter drops the update or the deletion of a row that a sink keeps by key, so that the row stays as it was. The offset of the
//     partition keeps that until a user sets it. A deletion needs only one of its event and its tombstone.

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/topology/connect/change"
)

const maxStepWarnings = 100

// FilteredKey is the setting with which a user accepts that transforms drop changes.
const FilteredKey = "filtered.changes"

// stepWarnings has when the steps last gave each warning, in Unix seconds.
type stepWarnings map[string]int64

// recent notes the new warnings of the chain, and returns those that still hold.
func (w stepWarnings) recent(s *taskEnv, keep func(subject, warning string)) []string {
	w.note(s, keep)
	return append(slices.Sorted(maps.Keys(w)), s.Chain.UnknownFields()...)
}

// note adds the new warnings of the chain, which keep stores for later attempts.
func (w stepWarnings) note(s *taskEnv, keep func(subject, warning string)) {
	w.expire(s)
	for _, text := range s.Chain.TakeWarnings() {
		text += ". This warning ends an hour after the last such record; what was written stays until it is copied again"
		hasRoom := len(w) < maxStepWarnings || w[text] != 0
		if now := s.Task.Now().Unix(); hasRoom && w[text] != now {
			w[text] = now
			keep(text, text)
		}
	}
}

func (w stepWarnings) expire(s *taskEnv) {
	maps.DeleteFunc(w, func(_ string, at int64) bool { return !s.isRecent(at) })
}

// transformWarnings goes to the status, and to those who read the source's tables.
func (r *source) transformWarnings() []string {
	return r.stepWarnings.recent(r.taskEnv, r.keepIncident)
}

// deletion is a partition's last record, if that is a delete event.
type deletion struct {
	key         []byte
	kept        bool
	wasFiltered bool // lineage.filtered before it
}

func (k *sink) warnsOfFiltered(p *part) bool {
	return k.WarnsOfFiltered != nil && k.WarnsOfFiltered(p.topic.Name)
}

// mayKeepFiltered asks a history.RowKeeper only now, since a later record may decide whether its target upserts.
func (k *sink) mayKeepFiltered(p *part) bool {
	keeper, knows := k.plugin.(history.RowKeeper)
	return p.filtered && k.warnsOfFiltered(p) && (!knows || keeper.Upserts(p.topic.Name))
}

// noteFiltered takes each record that has passed the transforms or was dropped by them. op is that of its envelope, or "".
func (k *sink) noteFiltered(f *fetched, op string, kept bool) {
	p, last := f.part, f.part.deletion
	if !k.warnsOfFiltered(p) || f.Offset < p.transformed { // a merger may prepare a record again
		return
	}
	p.transformed, p.deletion = f.Offset+1, deletion{}
	if op == change.OpDelete {
		p.deletion = deletion{bytes.Clone(f.Key), kept, p.filtered}
	}
	switch {
	case f.Value == nil && last.key != nil && bytes.Equal(last.key, f.Key):
		if kept && !last.kept {
			p.filtered = last.wasFiltered
		}
	case kept || k.Chain.DroppedByName() || op == change.OpCreate || op == change.OpRead:
	case op == change.OpTruncate || !p.filtered && k.mayReplaceRow(f):
		p.filtered = true
	}
}

// mayReplaceRow also holds for some records without an envelope.
func (k *sink) mayReplaceRow(f *fetched) bool {
	hasKey := f.Key != nil
	return hasKey && (f.isChange() || f.part.topic.Config.Compact) || k.Upserts != nil && k.Upserts(hasKey)
}

func (k *sink) filterWarnings() (all []string) {
	for _, p := range k.parts {
		if name := p.topic.Name; k.mayKeepFiltered(p) {
			all = append(all, fmt.Sprintf("a transform has dropped updates or deletions of topic %s, so the target may keep stale rows. If that "+
				"is intended, as with a filter on a column that never changes or a target that keeps no rows, set %s=accept. Otherwise remove "+
				"the cause, or filter in an SQL view, which deletes the rows that stop matching. Then %s, which writes the whole topic again",
				name, FilteredKey, RebuildAdvice(k.Plugin.Name, k.name, name)))
		}
	}
	return slices.Compact(all)
}
