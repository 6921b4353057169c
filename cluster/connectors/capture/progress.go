package capture

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

const (
	whereLog    = origin.WhereLog
	tablePrefix = origin.TablePrefix
)

// inherits is the first row number of a pass that continues earlier passes. A pass that starts at 0 invalidates them.
const inherits = 1

// hash is the hash of a key.
type hash [2]uint64

func hashOf(key Row) hash {
	text := make([]byte, 0, 64)
	for _, v := range key {
		text = append(binary.AppendUvarint(text, uint64(len(v))), v...)
	}
	sum := sha256.Sum256(text)
	return hash{binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])}
}

// progress is how much of one table is in its topic.
type progress struct {
	syncState

	done bool
	id   string // of a completed table, as Database.Tables returned it

	pass    uint64          // the highest so far
	passes  map[string]bool // source partitions that are still to be deleted
	layout  string          // of the table that cursor and written refer to
	cursor  Row
	written map[hash]bool // after the cursor
	begun   bool          // rows may be in the topic

	table     *Table    // in the current view
	passBegan time.Time // its rows must not be older than its truncation, even if the clock is set back

	unsaved  bool     // Open has changed the sync state
	shape    string   // as of the last catalog that the log has reached
	unlogged []string // likewise; see capturestate.Table
	readKey  []string // of this attempt's last snapshot
	futile   int      // consecutive snapshots for a new key that have found readKey again

	missingSince time.Time // see missingTopicTime

	lane            capturestate.Lane // of its comparison
	failures        int               // of the current pass of its comparison
	unsettledRounds int               // consecutive comparisons that have left it unsettled
}

func (n Name) where() string {
	return tablePrefix + url.QueryEscape(n.Space) + "/" + url.QueryEscape(n.Table)
}

func (n Name) wherePass(pass uint64) string { return n.where() + "/" + strconv.FormatUint(pass, 10) }

// parseWhere parses the source partition of a pass, or of a table, whose pass is 0.
func parseWhere(where string) (n Name, pass uint64, ok bool) {
	parts := append(strings.Split(where, "/"), "", "", "")
	n.Space, _ = url.QueryUnescape(parts[1]) // the name is encoded again below, and compared
	n.Table, _ = url.QueryUnescape(parts[2])
	pass, _ = strconv.ParseUint(parts[3], 10, 32)
	return n, pass, where == n.where() || pass > 0 && where == n.wherePass(pass)
}

// layoutOf returns a value that changes when a cursor in the table changes its meaning.
func layoutOf(t *Table, id string) string {
	parts := Row{[]byte(id), []byte(t.Collation)}
	for _, i := range t.Order {
		parts = append(parts, []byte(t.Columns[i].Name))
	}
	return strconv.FormatUint(hashOf(parts)[0], 36)
}

func cursorNote(layout string, key Row) string {
	var note strings.Builder
	note.Grow(len(layout) + 24)
	note.WriteString(layout)
	for _, v := range key {
		note.WriteByte(' ')
		note.WriteString(url.QueryEscape(string(v)))
	}
	return note.String()
}

func parseCursor(note string) (layout string, key Row, ok bool) {
	parts := strings.Split(note, " ")
	for _, part := range parts[1:] {
		v, err := url.QueryUnescape(part)
		if err != nil {
			return "", nil, false
		}
		key = append(key, []byte(v))
	}
	return parts[0], key, true
}

// progresses holds the progress of all known tables.
type progresses map[Name]*progress

func (ps progresses) of(n Name) *progress {
	if ps[n] == nil {
		ps[n] = &progress{passes: map[string]bool{}, written: map[hash]bool{}}
	}
	return ps[n]
}

func readProgress(from connect.Resume) (progresses, error) {
	ps := progresses{}
	for where, at := range from.Positions {
		if where == whereLog || where == whereLastRead {
			continue
		}
		n, pass, known := parseWhere(where)
		layout, cursor, legible := parseCursor(at.Note)
		if known && n.Space == "" && ps.readSyncState(n.Table, at) {
			continue
		}
		if !known || !legible || n.Space == "" {
			return nil, connect.Fatal(fmt.Errorf("the offset %q does not belong to this connector: stop it and delete that offset", where))
		}
		p := ps.of(n)
		if pass == 0 {
			p.done, p.id = true, at.Note
		} else if p.passes[where] = true; pass > p.pass {
			p.pass, p.layout, p.cursor = pass, layout, cursor
		}
	}
	goesOn := map[Name]bool{}
	for n, p := range ps {
		goesOn[n] = from.Positions[n.wherePass(p.pass)].At[0] >= inherits
		p.begun = p.done || goesOn[n]
	}
	for _, at := range from.Written {
		// Each pass is acknowledged before its first row, so a record of an unknown pass is from a finished one.
		if n, pass, _ := parseWhere(at.Where); ps[n] != nil && ps[n].passes[at.Where] && (goesOn[n] || pass == ps[n].pass) {
			ps[n].begun, ps[n].written[hash{at.At[1], at.At[2]}] = true, true
		}
	}
	return ps, nil
}
