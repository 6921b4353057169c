package runner

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/machine/group"
)

// The warnings of a history.Reporter tell of events that the next task attempt cannot find again, such as a replaced document. So they
// are committed with the offset of the task's first partition.

const (
	// maxIncidentBytes keeps a note below the 4096 bytes of an offset's metadata. Further warnings end with their attempt.
	maxIncidentBytes = 3000
	// incidentInterval is the least time between the commits for one subject.
	incidentInterval = time.Minute
)

// incident is stored under the checksum of its subject.
type incident struct {
	Warning string `json:"warning"`
	At      int64  `json:"at"` // in Unix seconds
}

// recentIncidents decodes lineage.incidents.
func (k *sink) recentIncidents(p *part) (all map[uint32]incident) {
	if text, err := base64.RawURLEncoding.DecodeString(p.incidents); err != nil || len(text) == 0 || json.Unmarshal(text, &all) != nil {
		return nil
	}
	maps.DeleteFunc(all, func(_ uint32, i incident) bool { return !k.isRecent(i.At) })
	return all
}

// keepIncident commits at once, since the plugin may be about to overwrite the evidence.
func (k *sink) keepIncident(subject, warning string) {
	id, now, p := crc32.ChecksumIEEE([]byte(subject)), k.Task.Now(), k.parts[0]
	if now.Sub(k.reported[id]) < incidentInterval {
		return
	}
	all := map[uint32]incident{}
	maps.Copy(all, k.recentIncidents(p))
	k.reported[id], all[id] = now, incident{k.shown([]string{warning})[0], now.Unix()}
	if encoded := encodeIncidents(all); len(encoded) <= maxIncidentBytes {
		p.incidents = encoded
		_ = k.commit(k.calls, false) // the next commit repeats it, and reports a lasting error
	}
}

// earlierIncidents returns the warnings that this plugin does not have itself, and drops the expired ones.
func (k *sink) earlierIncidents() (warnings []string) {
	maps.DeleteFunc(k.unstored, func(id uint32, i incident) bool { return !k.isRecent(i.At) || !k.reported[id].IsZero() })
	for _, i := range k.unstored {
		warnings = append(warnings, i.Warning)
	}
	for _, p := range k.parts {
		all := k.recentIncidents(p)
		if len(all) == 0 {
			p.incidents = ""
		}
		for id, i := range all {
			if k.reported[id].IsZero() {
				warnings = append(warnings, i.Warning)
			}
		}
	}
	return warnings
}

// fitIncidents makes room in a partition's note, which a long receipt may need. The oldest incidents then end with this attempt.
func (k *sink) fitIncidents(p *part) {
	// A user's setting of the offset lengthens the note by the mark of history.Accepted.
	const room = group.MaxMetadataChars - 32
	for p.incidents != "" && len(k.noteFor(p).String()) > room {
		all := k.recentIncidents(p)
		if p.incidents = ""; len(all) == 0 {
			return
		}
		oldest := slices.MinFunc(slices.Collect(maps.Keys(all)), func(a, b uint32) int { return cmp.Compare(all[a].At, all[b].At) })
		if k.unstored == nil {
			k.unstored = map[uint32]incident{}
		}
		k.unstored[oldest] = all[oldest]
		if delete(all, oldest); len(all) > 0 {
			p.incidents = encodeIncidents(all)
		}
	}
}

func encodeIncidents(all map[uint32]incident) string {
	text, _ := json.Marshal(all) // these types cannot fail
	return base64.RawURLEncoding.EncodeToString(text)
}
