package iceberg

// In plain JSON, bytes are base64, and the header change.HeaderTypes names their columns. A string that it does not name is text, unless
// release 0.3.0 has captured it, or a transform has taken its field out of the header. So the database decides, in a description that is
// newer than the record:
//
//	the database has    the table has    the string
//	text, or no hint    binary           needs another column type
//	bytes               string           is kept, with a warning if it may be base64
//	bytes               binary           is decoded. Older text is then wrong until the snapshot that the source asks for; a snapshot
//	                                     does not replace the rows of an appended table, so that warns

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/columns"
)

// maxClockSkew is how far the timestamp of a captured record may be behind the node's clock when its change is made.
const maxClockSkew = time.Hour

// doubtsHint reports whether the last encoded row has strings that were decoded because of a description that may be outdated.
func (t *target) doubtsHint(e *edit, row *columns.Row) bool {
	guessed, h := t.encoder.Guessed, &e.topic.hint
	switch {
	case len(guessed) == 0:
		return false
	case row.Types == nil:
		mayBeOutdated := h.arrived.Before(t.sink.arrived) && (e.Time.IsZero() || h.arrived.Before(e.Time.Add(maxClockSkew)))
		// If the last doubt has found bytes, no record has the header, and each batch would ask again.
		isConfirmed := !h.doubted.IsZero() && h.doubted.Equal(h.arrived) && t.sink.arrived.Sub(h.arrived) < describeAgainTime
		if !mayBeOutdated || isConfirmed {
			return false
		}
		h.doubted = t.sink.arrived
		return true
	}
	// A renamed field is guessed in every record. If it becomes text, the header changes.
	questions := make([]string, len(guessed))
	for i, name := range guessed {
		questions[i] = name + "\x00" + t.typesHeader
	}
	return h.hasNewName(questions)
}

// warnOfGuesses is about the last encoded row.
func (t *target) warnOfGuesses() {
	for _, name := range t.encoder.Guessed {
		text := fmt.Sprintf("has read values of the field %.100q as base64, although their records do not say that they are bytes. "+
			"That is right if release 0.3.0 has captured them. If the field had text then, encode those values as base64 in queries", name)
		if t.sink.task.Config["transforms"] != "" {
			text += ". If a transform of the sink puts text there, set schema=infer, and " + rebuildWords
		}
		t.Ledger.Warn("decoded "+name, text)
	}
}

// bytesAdvice ends the warning about columns.LostBytes. A new table would read the same records, so it is no remedy.
func (t *target) bytesAdvice() string {
	if !t.Ledger.Upsert {
		return ": text is as it was captured, and queries have to decode the values that were bytes"
	}
	return ": if its type has changed, set type.change=rename and truncate.enabled=true, and run `millstream connect snapshot` with --truncate"
}
