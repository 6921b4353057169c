package runner

// Transforms can make a target differ from its source without an error, in four ways:
//
//   - A step reports that it has changed or missed a value; see connect.Record.Warn. That is an incident of a source or a sink.
//   - A step names a field that no record has had. That ends with the first record that has it.
//   - A filter drops the update or the deletion of a row that a sink keeps by key, so that the row stays as it was. The offset of the
//     partition keeps that until a user sets it. A deletion needs only one of its event and its tombstone.
//   - A step changes what identifies such a row, so that rows may replace each other, or miss their changes; see
//     transform.Chain.Rekeyed. The offset keeps that too.

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/transform"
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

func (k *sink) warnsOfRekeyed(p *part) bool {
	return k.WarnsOfRekeyed != nil && k.WarnsOfRekeyed(p.topic.Name)
}

func (k *sink) mayKeepFiltered(p *part) bool {
	return p.filtered && k.warnsOfFiltered(p) && k.mayUpsert(p)
}

func (k *sink) mayKeepRekeyed(p *part) bool {
	return p.rekeyed && k.warnsOfRekeyed(p) && k.mayUpsert(p)
}

// mayUpsert is asked for each status, and not for a record, since a later record may decide whether a history.RowKeeper upserts.
func (k *sink) mayUpsert(p *part) bool {
	keeper, knows := k.plugin.(history.RowKeeper)
	return !knows || keeper.Upserts(p.topic.Name)
}

// rowIdentity is how the target identifies the rows of a partition.
type rowIdentity struct {
	isWatched bool
	fields    []string // Attempt.IDFields, and then those of a history.KeyFinder
}

// transform runs the transforms on a decoded record, and notes if they rekey it.
func (k *sink) transform(f *fetched, r *connect.Record) (keep bool, err error) {
	p := f.part
	k.Chain.IdentifyBy(p.identity.isWatched && !p.rekeyed, p.identity.fields)
	f.idFields = len(p.identity.fields)
	keep, err = k.Transform(r)
	p.rekeyed = p.rekeyed || keep && err == nil && k.Chain.Rekeyed() && (f.isChange() || k.mayReplaceRow(f))
	return keep, err
}

// checkFoundKeys follows a Write. It transforms again those of its records that were prepared before the plugin had found their key.
func (k *sink) checkFoundKeys(raw []fetched) {
	finder, finds := k.plugin.(history.KeyFinder)
	if !finds || k.Transform == nil {
		return
	}
	for i := range raw {
		f, p := &raw[i], raw[i].part
		if !p.identity.isWatched || p.rekeyed {
			continue
		}
		if found := finder.FoundKeys(p.topic.Name); len(k.IDFields)+len(found) > len(p.identity.fields) {
			p.identity.fields = slices.Concat(k.IDFields, found)
		}
		if f.idFields < len(p.identity.fields) {
			if r := new(connect.Record); k.decodeShared(f, r).err == nil {
				_, _ = k.transform(f, r) // only the verdict counts
			}
		}
	}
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

// The lasting warnings take a topic, the setting that accepts them, and the advice for a rebuild.
const (
	filteredCause   = "a transform has dropped updates or deletions of topic %s"
	filteredWarning = filteredCause + ", so the target may keep stale rows. If that is intended, as with a filter on a column that never " +
		"changes or a target that keeps no rows, set %s=accept. Otherwise remove the cause, or filter in an SQL view, which deletes the rows " +
		"that stop matching. Then %s, which writes the whole topic again"
	rekeyedCause   = "a transform has changed the key, the identifying fields or the topic of records of topic %s"
	rekeyedWarning = rekeyedCause + ", so different rows may replace each other, and updates and deletions may miss theirs. If all records " +
		"of a row, also its tombstone, get one key of their own and one topic, or the target keeps no rows, set %s=accept. Otherwise remove " +
		"the cause: hide a key with MaskPattern and MaskPattern$Key and one hash.key, and split rows with SQL views. Then %s, which writes " +
		"the whole topic again. A table that was created with the wrong key has to be dropped, not only emptied"
)

func (k *sink) staleRowWarnings() (all []string) {
	for _, p := range k.parts {
		name := p.topic.Name
		if k.mayKeepFiltered(p) {
			all = append(all, fmt.Sprintf(filteredWarning, name, FilteredKey, RebuildAdvice(k.Plugin.Name, k.name, name)))
		}
		if k.mayKeepRekeyed(p) {
			all = append(all, fmt.Sprintf(rekeyedWarning, name, transform.RekeyedKey, RebuildAdvice(k.Plugin.Name, k.name, name)))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
