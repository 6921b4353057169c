//go:build integration && linux

package matrix

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
)

var _ = addRow(row{
	name: "filesink", title: "File sinks", group: connectors,
	passesBytes: true, isExternal: true, redelivers: true,
	new:       func(p *place) feature { return fileSink{connector{p}} },
	reactions: []reaction{missedInput, pausedByRestore, sinkContinues, sinkInputRecreated, sinkCannotOrder},
})

var sinkInputRecreated = reaction{
	to: at("recreate"), says: `was deleted and created again`, lasts: true,
	also:   `reads a topic that may be stale or wrong, or was created again`,
	effect: "They read the new topic from its start, and warn for an hour that unread records are lost.",
}

type fileSink struct{ connector }

func (s fileSink) create() error {
	return s.createWith("file-sink", map[string]string{"topics": s.name, "file": s.name + ".jsonl"})
}

func (s fileSink) read(context.Context) (tally, error) {
	text, err := os.ReadFile(filepath.Join(s.files(), s.name+".jsonl"))
	t := tally{}
	for line := range bytes.Lines(text) {
		t.addItem(bytes.TrimSpace(line))
	}
	return t, err
}

var sinkCannotOrder = reaction{
	to: at("partitions"), says: `earlier records after its later ones`, lasts: true, sometimes: true,
	effect: "They deliver earlier records first. After a growth during an upgrade or without a leader they cannot, and warn for an hour.",
}
