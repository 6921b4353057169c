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
	reactions: []reaction{missedInput, pausedByRestore, sinkContinues},
})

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
