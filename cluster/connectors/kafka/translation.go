package kafka

import (
	"fmt"
	"slices"
	"sort"
	"strings"
)

// Runs that a translation has in memory, and in the note of a position.
const (
	maxRuns   = 512
	notedRuns = 8
)

// run is records that follow each other without a gap, there and here.
type run struct{ there, here, count int64 }

// translation knows where some records of a partition have gone. What it forgets makes a group read again, never skip.
type translation []run

func (t *translation) add(there, here int64) {
	if n := len(*t); n > 0 {
		last := &(*t)[n-1]
		switch {
		case there == last.there+last.count && here == last.here+last.count:
			last.count++
			return
		case there < last.there+last.count || here < last.here+last.count: // the topic here has been made again
			*t = nil
		case n >= maxRuns:
			*t = t.thinned(maxRuns / 2)
		}
	}
	*t = append(*t, run{there, here, 1})
}

// thinned has n runs at most: the newest, where most groups are, and some of the older ones.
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

// next is the offset here behind the last known record that lies before next there.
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

// parseNote knows nothing from a note that somebody has changed.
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
