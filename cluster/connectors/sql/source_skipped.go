package sql

// A table that was restored, or whose sequence was restarted, ends before the cursor. So does one whose last rows were deleted, which is
// harmless. Only the former then gets rows between its end and the cursor. No poll reads those, so the source watches that range.

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// noteSkipped is the key of feed.skipped in the note of a source offset. Release 0.3.0 ignores and drops it.
const noteSkipped = "~skipped"

// vacancy is a range of cursors that had no rows.
type vacancy struct {
	after, upTo []string // after is nil if no row precedes the range, and upTo if there is no range
	probed      time.Time
}

// probeSkipped periodically looks for rows in the vacancy, and finds the next one. It reports whether that has changed the note.
func (s *source) probeSkipped(f *feed) (bool, error) {
	was, now := f.vacancy, s.task.Now()
	if f.cursor == nil || f.skipped != "" || now.Sub(was.probed) < pollsPerProbe*s.pause {
		return false, nil
	}
	end, err := s.lastBetween(f, nil, f.cursor) // first, so that no row can arrive between the two vacancies
	if err != nil {
		return false, err
	}
	if f.vacancy = (vacancy{probed: now}); !slices.Equal(end, f.cursor) {
		f.vacancy.after, f.vacancy.upTo = end, f.cursor
	}
	if was.upTo == nil {
		return false, nil
	}
	if row, err := s.lastBetween(f, was.after, was.upTo); row == nil {
		return false, err
	}
	s.task.Logger.Warn("table has new rows before the source offset", "topic", f.topic)
	f.skipped = was.upTo[0]
	f.advance(f.cursor)
	return true, nil
}

// lastBetween returns the cursor of the last row in a range, or nil.
func (s *source) lastBetween(f *feed, after, upTo []string) ([]string, error) {
	var order []string
	for _, by := range f.order {
		order = append(order, by.expression)
	}
	st := s.db.statement("SELECT ", strings.Join(order, ", "), " FROM ", f.from, " WHERE ", order[len(order)-1], " IS NOT NULL")
	if f.compare(st, "<", "<=", upTo); after != nil {
		f.compare(st, ">", ">", after)
	}
	st.add(" ORDER BY ", strings.Join(order, " DESC, "), " DESC LIMIT 1")
	_, rows, err := s.db.all(string(st.text), st.args...)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return cellTexts(rows[0]), nil
}

func (f *feed) skippedWarning() string {
	return fmt.Sprintf("%s has new rows that are not read, because the source offset had already reached %s=%s, as after a restore, a "+
		"restarted sequence or a late commit: stop the connector and delete that offset to read all rows again, or remove %q from its "+
		"note to accept that", f.where, f.order[0].name, f.skipped, noteSkipped)
}
