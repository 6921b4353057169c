package sql

// A table that was restored, or whose sequence was restarted, ends before the cursor. So does one whose last rows were deleted, which is
// harmless. Only the former then gets rows between its end and the cursor. No poll reads those, so the source watches that range.

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
)

// The keys of feed.skipped and feed.vacancy in the note of a source offset. Release 0.3.0 ignores and drops them, if they are strings.
const (
	noteSkipped = "~skipped"
	noteVacancy = "~vacancy"
)

const (
	// probeLimit is how long a probe may hold up the polls.
	probeLimit = 10 * time.Second
	// probeRest is the least pause after a probe, as a multiple of its duration.
	probeRest = 50
)

// vacancy is a range of cursors that had no rows.
type vacancy struct {
	after, upTo []string // after is nil if no row precedes the range, and upTo if there is no range
}

// text includes the cursor, so that the vacancy ends if a user moves that: the range may then be read after all.
func (v vacancy) text(cursor []string) string {
	text, _ := json.Marshal([][]string{v.after, v.upTo, cursor}) // strings cannot fail
	return string(text)
}

func parseVacancy(text string, cursor []string) vacancy {
	var parts [3][]string
	err := json.Unmarshal([]byte(text), &parts)
	v := vacancy{parts[0], parts[1]}
	if err != nil || !slices.Equal(parts[2], cursor) || len(v.upTo) != len(cursor) || v.after != nil && len(v.after) != len(cursor) {
		return vacancy{}
	}
	return v
}

// probeSkipped periodically checks the table that is polled next, and returns its source offset if the note has changed. A query is
// not checked: its rows may leave its filter and come back.
func (s *source) probeSkipped(ctx context.Context) ([]connect.Record, error) {
	began := s.task.Now()
	i := s.nextFeed(began)
	if i < 0 || s.page != nil || s.query != "" {
		return nil, nil
	}
	f := s.feeds[i]
	if f.cursor == nil || f.skipped != "" || began.Before(f.vacancyDue) {
		return nil, nil
	}
	note := f.note
	err := s.db.within(ctx, min(probeLimit, s.db.timeout), func() error { return s.checkVacancy(f) })
	ended := s.task.Now()
	f.vacancyDue = ended.Add(max(pollsPerProbe*s.pause, probeRest*ended.Sub(began)))
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		s.task.Logger.Warn("table cannot be checked for new rows before the source offset", "topic", f.topic, "err", err)
	}
	if s.db.ctx.Err() != nil {
		if err := s.reconnect(ctx); err != nil {
			return nil, err
		}
	}
	if f.note == note {
		return nil, nil
	}
	f.count++
	return []connect.Record{{Position: connect.Position{Where: f.where, At: connect.Mark{f.count}, Note: f.note}}}, nil
}

// reconnect replaces a session that has timed out. The new one outlives ctx, which belongs to one Read.
func (s *source) reconnect(ctx context.Context) error {
	_ = s.db.close() // its statement was interrupted
	err := s.db.open(ctx, s.dialects, s.task, false)
	s.db.end(nil)
	s.db.ctx, s.db.end = context.WithCancelCause(context.WithoutCancel(ctx))
	return err
}

// checkVacancy looks for rows in the vacancy, and finds the next one. After an error, the feed is unchanged.
func (s *source) checkVacancy(f *feed) error {
	next, err := s.findVacancy(f) // first, so that no row can arrive between the two vacancies
	if err != nil {
		return err
	}
	if was := f.vacancy; was.upTo != nil {
		if row, err := s.lastBetween(f, was.after, was.upTo); err != nil {
			return err
		} else if row != nil {
			s.task.Logger.Warn("table has new rows before the source offset", "topic", f.topic)
			f.skipped, next = was.upTo[0], vacancy{}
		}
	} else if next.upTo == nil {
		return nil
	}
	f.vacancy = next
	f.advance(f.cursor)
	return nil
}

// findVacancy first looks up the cursor's own row, because the search for an earlier one may evaluate a whole view.
func (s *source) findVacancy(f *feed) (vacancy, error) {
	st := s.db.statement("SELECT 1 FROM ", f.from, " WHERE 1 = 1")
	f.compare(st, ">", ">=", f.cursor)
	f.compare(st, "<", "<=", f.cursor)
	st.add(" LIMIT 1")
	if _, rows, err := s.db.all(string(st.text), st.args...); err != nil || len(rows) > 0 {
		return vacancy{}, err
	}
	end, err := s.lastBetween(f, nil, f.cursor)
	return vacancy{end, f.cursor}, err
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
