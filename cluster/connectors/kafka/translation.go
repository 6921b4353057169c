package kafka

import (
	"fmt"
	"slices"
	"sort"
	"strings"
)

// The number of runs that a translation keeps in memory, and in the note of a source offset.
const (
	maxRuns   = 512
	notedRuns = 8
)

// run is a range of records with consecutive offsets in both clusters.
type run struct{ there, here, count int64 }

// translation maps some offsets of a remote partition to local offsets. Where it has dropped a mapping, a group rereads records;
// it never skips any.
type translation []run

func (t *translation) add(there, here int64) {
	if n := len(*t); n > 0 {
		last := &(*t)[n-1]
		switch {
		case there == last.there+last.count && here == last.here+last.count:
			last.count++
			return
		case there < last.there+last.count || here < last.here+last.count: // the topic here has been recreated
			*t = nil
		case n >= maxRuns:
			*t = t.thinned(maxRuns / 2)
		}
	}
	*t = append(*t, run{there, here, 1})
}

// thinned keeps at most n runs: the newest, where most groups are, and some older ones.
func (t translation) thinned(n int) translation {
	if len(t) <= n {
		return t
	}
	older, newest := t[:len(t)-n/2], t[len(t)-n/2:]
	var kept translation
	for i := range n / 2 {
		kept = append(kept, older[i*len(older)/(n/2)])
	}
	return slices.Concat(kept, newest)
}

// next returns the local offset after the last known record before the remote offset next.
func (t translation) next(there int64) (here int64, ok bool) {
	i := sort.Search(len(t), func(i int) bool { return t[i].there >= there })
	if i == 0 {
		return 0, false
	}
	r := t[i-1]
	return r.here + min(there-r.there, r.count), true
}

func (t translation) note() string {
	var parts []string
	for _, r := range t.thinned(notedRuns) {
		parts = append(parts, fmt.Sprintf("%d:%d+%d", r.there, r.here, r.count))
	}
	return strings.Join(parts, " ")
}

// parseNote returns an empty translation for a note that was tampered with.
func parseNote(note string) translation {
	var t translation
	var end run
	for part := range strings.FieldsSeq(note) {
		var r run
		_, err := fmt.Sscanf(part, "%d:%d+%d", &r.there, &r.here, &r.count)
		if err != nil || r.there < end.there || r.here < end.here || r.count < 1 || max(r.there, r.here, r.count) >= 1<<62 {
			return nil
		}
		t, end = append(t, r), run{there: r.there + r.count, here: r.here + r.count}
	}
	return t
}
