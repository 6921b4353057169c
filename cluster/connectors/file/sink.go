package file

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	forks "github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// openFiles is the number of files that a task keeps open.
const openFiles = 256

// Sink returns the plugin file-sink, which appends a line to a file for each record.
func Sink() connect.Plugin {
	return connect.Plugin{
		Name: "file-sink", Aliases: []string{"org.apache.kafka.connect.file.FileStreamSinkConnector", "FileStreamSink"},
		Doc: "Appends a line to a file for each record.", Guarantee: connect.ExactlyOnce,
		Keys: []connect.Key{
			{Name: "file", Required: true, Doc: "a file below the node's connect.files; ${topic} and ${partition} are filled in"},
			{Name: "format", Default: "lines", Choices: []string{"lines", "json"}, Doc: "lines writes text as it is, json quotes it"},
			{Name: "roll.bytes", Type: connect.Int, Doc: "roll a file at this size: it gets a number in its name, and a new file begins"},
		},
		Validate: validateSink, Check: checkSink,
		Tasks: func(c connect.Config, limit int) int {
			if t, _ := nameTemplate(c["file"]); t.Has("topic") && t.Has("partition") {
				return limit
			}
			return 1
		},
		Sink: func(t connect.Task) connect.Sink { return &sink{task: t, files: map[string]*output{}} },
	}
}

func nameTemplate(text string) (messages.Template, error) {
	return messages.ParseTemplateOf(text, "topic", "partition")
}

func validateSink(c connect.Config) []connect.Problem {
	if _, err := nameTemplate(c["file"]); err != nil {
		return connect.Problemf("file", "%v", err)
	}
	return nil
}

func checkSink(_ context.Context, t connect.Task) []connect.Problem {
	root, name, err := openRoot(t)
	if err != nil {
		return connect.Problemf("file", "%v", err)
	}
	defer func() { _ = root.Close() }()
	if err := plainOrMissing(root, name); err != nil {
		return connect.Problemf("file", "%v", err)
	}
	return nil
}

// plainOrMissing keeps a task from opening a pipe, which would block forever.
func plainOrMissing(root *os.Root, name string) error {
	info, err := root.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file: name one, such as %s/${topic}.txt", name, name)
	}
	return err
}

type sink struct {
	task    connect.Task
	root    *os.Root
	pattern messages.Template
	files   map[string]*output
	line    []byte

	readings map[connect.Partition]string
}

// Remembered implements connect.Skipper.
func (s *sink) Remembered(_ context.Context, records []connect.Record) (forks.Ends, error) {
	ends := forks.Ends{}
	for i := range records {
		r, p := &records[i], records[i].Place.Partition
		if i > 0 && r.Topic == records[i-1].Topic && p == records[i-1].Place.Partition {
			continue
		}
		name, err := s.nameOf(r)
		if err != nil {
			continue // Write rejects the record
		}
		out, err := s.output(name)
		if err != nil {
			return nil, fmt.Errorf("writing %s: %w", name, err)
		}
		w := out.partition(p)
		ends[p] = max(ends[p], w.next(s.readings[p]), forks.Remembered(w.Reading, w.Next, s.readings[p]))
	}
	return ends, nil
}

// Routes implements connect.Skipper.
func (s *sink) Routes() bool {
	t, _ := nameTemplate(s.task.Config["file"]) // Open reports the error
	return t.Has("topic")
}

func (s *sink) Readings(names map[connect.Partition]string) { s.readings = names }

func (s *sink) Open(context.Context, []connect.Partition) (err error) {
	var name string
	if s.root, name, err = openRoot(s.task); err != nil {
		return err
	}
	if s.pattern, err = nameTemplate(name); err != nil {
		return connect.Fatal(connect.Problem{Key: "file", Message: err.Error()})
	}
	return nil
}

// Write takes records of one topic and partition at a time, since they share a file.
func (s *sink) Write(_ context.Context, records []connect.Record) error {
	var refused connect.Refused
	for from, to := 0, 0; from < len(records); from = to {
		first := &records[from]
		for to < len(records) && records[to].Topic == first.Topic && records[to].Place.Partition == first.Place.Partition {
			to++
		}
		name, err := s.nameOf(first)
		if err != nil {
			for i := from; i < to; i++ {
				refused = append(refused, connect.Refusal{Index: i, Err: err})
			}
		} else if err := s.add(name, records[from:to]); err != nil {
			return fmt.Errorf("writing %s: %w", name, err)
		}
	}
	if refused != nil {
		return refused
	}
	return nil
}

func (s *sink) nameOf(r *connect.Record) (string, error) {
	const longest = 230 // with room for the names of ledger and rolled files
	fits := true
	name, err := s.pattern.FillWith(r, func(_, _, text string) (string, error) {
		text = url.PathEscape(text)
		if rest, hidden := strings.CutPrefix(text, "."); hidden {
			text = "%2E" + rest
		}
		fits = fits && text != "" && len(text) <= longest
		return text, nil
	})
	if !fits || s.pattern.Has("topic") && len(path.Base(name)) > longest {
		return "", fmt.Errorf("a topic of %d bytes makes no name of a file: shorten it with a RegexRouter", len(r.Topic))
	}
	return name, err
}

func (s *sink) add(name string, records []connect.Record) error {
	out, err := s.output(name)
	if err != nil {
		return err
	}
	write, full := data.AppendText, int64(s.task.Config.Int("roll.bytes"))
	if s.task.Config["format"] == "json" {
		write = data.AppendJSON
	}
	at, reading := out.partition(records[0].Place.Partition), s.readings[records[0].Place.Partition]
	for i := range records {
		r := &records[i]
		if !at.take(r, reading) {
			continue
		}
		s.line = append(s.line[:0], "null"...)
		if r.Value.Tree != nil {
			s.line = write(s.line[:0], r.Value)
		}
		s.line = append(s.line, '\n')
		if err = out.add(s.line); err == nil && full > 0 && out.ledger.Bytes >= full {
			err = out.roll()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *sink) output(name string) (*output, error) {
	if out := s.files[name]; out != nil {
		return out, nil
	}
	for other := range s.files {
		if len(s.files) < openFiles {
			break
		}
		if err := s.closeFile(other); err != nil {
			return nil, err
		}
	}
	out, err := openOutput(s.root, name)
	if err == nil {
		s.files[name] = out
	}
	return out, err
}

func (s *sink) closeFile(name string) error {
	out := s.files[name]
	delete(s.files, name)
	return out.close()
}

// Held syncs all files. Doing that a few times a second is cheaper than for each batch.
func (s *sink) Held(context.Context) (map[connect.Partition]record.Offset, error) {
	for name, out := range s.files {
		err := out.settle()
		if err == nil && out.moved() {
			err = s.closeFile(name)
		}
		if err != nil {
			return nil, fmt.Errorf("writing %s: %w", name, err)
		}
	}
	return nil, nil
}

func (s *sink) Close() (err error) {
	for name := range s.files {
		err = errors.Join(err, s.closeFile(name))
	}
	if s.root != nil {
		err = errors.Join(err, s.root.Close())
	}
	return err
}
