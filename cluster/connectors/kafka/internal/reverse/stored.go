package reverse

// The source offsets of this package have JSON in their notes, and count their versions in At:
//
//	reverse/log/TOPIC/PARTITION           {"topic":"ID","marks":[{"h":100,"t":100},{"h":105,"t":104}],"next":106,…}
//	reverse/group/TOPIC/PARTITION/GROUP   {"topic":"ID","h":105,"t":104,"metadata":2166136261}
//
// One with the ID of an earlier topic of that name counts as none.

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/topology/connect"
)

const groupPrefix = site.ReturnedPrefix

type ledgerNote struct {
	Topic string `json:"topic"`
	ledger
}

type groupNote struct {
	Topic string `json:"topic"`
	copiedOffset
}

func ledgerKey(p mirror.Partition) string { return fmt.Sprintf("reverse/log/%s/%d", p.Topic, p.Number) }

func groupKey(p mirror.Partition, group string) string {
	return site.ReturnedKey(p.Topic, p.Number, group)
}

// nextVersion returns the source offset that replaces previous, which may be zero.
func nextVersion[Note ledgerNote | groupNote](where string, previous connect.Position, note Note) connect.Position {
	text, _ := json.Marshal(note) // it has only numbers and strings
	return connect.Position{Where: where, At: connect.Mark{previous.At[0] + 1}, Note: string(text)}
}

// parseLedger returns false if a note, which may be "", is not about this partition's topic.
func parseLedger(text string, p mirror.Partition) (ledger, bool, error) {
	if text == "" {
		return ledger{}, false, nil
	}
	var note ledgerNote
	if err := json.Unmarshal([]byte(text), &note); err != nil {
		return ledger{}, false, err
	}
	if note.Topic != p.ID.String() {
		return ledger{}, false, nil
	}
	if err := note.check(); err != nil {
		return ledger{}, false, err
	}
	return note.ledger, true, nil
}

func (l *ledger) check() error {
	switch {
	case len(l.Marks) == 0 || len(l.Marks) > maxMarks || len(l.Intents) > maxIntents:
		return errors.New("it has too few or too many offsets")
	case l.Marks[0].Here < 0 || l.Marks[0].shift() != 0 || l.Next < l.last().Here || l.Missed < 0 || l.Unproven < 0:
		return errors.New("its offsets contradict each other")
	case len(l.Intents) > 0 && l.Producer == nil:
		return errors.New("it has no producer")
	case l.Epoch < 0 || slices.ContainsFunc(l.Intents, func(in intent) bool { return in.Epoch < 0 }):
		return errors.New("it has a negative leader epoch")
	case !slices.Contains([]stopCause{"", foreignWrite, lostHere, lostThere}, l.Stop):
		return errors.New("it has stopped for an unknown reason")
	}
	for i, m := range l.Marks[1:] {
		if !l.Marks[i].reaches(m) {
			return errors.New("its offsets do not ascend")
		}
	}
	return nil
}

// parseCopied returns nil for a note that cannot be used. Without one, a group's offset is only moved forward.
func parseCopied(text string, p mirror.Partition) *copiedOffset {
	var note groupNote
	if json.Unmarshal([]byte(text), &note) != nil || note.Topic != p.ID.String() || note.There < 0 || note.There > note.Here {
		return nil
	}
	return &note.copiedOffset
}
