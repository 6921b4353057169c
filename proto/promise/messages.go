package promise

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Message is one kind of message between nodes, with its codec.
type Message struct {
	// Name identifies it for ever, such as its codec number.
	Name string
	// Type is a value of the message's type. A sample is made by setting every field, unless Example is set.
	Type, Example any
	Encode        func(any) ([]byte, error)
	Decode        func([]byte) (any, error)
}

// JSON is a message that travels as the JSON of T.
func JSON[T any](name string) Message {
	var zero T
	return Message{Name: name, Type: zero, Encode: json.Marshal, Decode: func(b []byte) (any, error) {
		var m T
		err := json.Unmarshal(b, &m)
		return m, err
	}}
}

// sample is a message as some build encoded it, and the fields that it decodes to.
type sample struct {
	name    string
	encoded []byte
	fields  []string
}

// KeepMessages fails the test unless every sample in the file still decodes to its fields and survives being encoded again, and
// every message has a sample in today's encoding.
//
// The flag -rewrite adds the samples that are missing, and renews the names of fields after a rename that has kept the encoding.
// It never changes or removes encoded bytes.
func KeepMessages(t testing.TB, file string, messages ...Message) {
	t.Helper()
	samples, err := readSamples(file)
	if err != nil && (!*Rewrite || !os.IsNotExist(err)) {
		t.Fatal(err)
	}
	for i := range samples {
		s := &samples[i]
		at := slices.IndexFunc(messages, func(m Message) bool { return m.Name == s.name })
		if at < 0 {
			t.Errorf("%s: earlier builds send message %s, and this build has no codec for it", file, s.name)
		} else if err := s.check(messages[at]); err != nil {
			t.Errorf("%s: message %s (%T) breaks a rolling upgrade: %v", file, s.name, messages[at].Type, err)
		}
	}
	for _, m := range messages {
		s, err := sampleOf(m)
		known := slices.ContainsFunc(samples, func(o sample) bool { return o.name == s.name && bytes.Equal(o.encoded, s.encoded) })
		switch {
		case err != nil:
			t.Errorf("make a sample of message %s (%T): %v", m.Name, m.Type, err)
		case known:
		case *Rewrite:
			samples = append(samples, s)
		default:
			t.Errorf("%s: message %s (%T) has no sample in today's encoding; go test -tags node -rewrite adds it", file, m.Name, m.Type)
		}
	}
	if *Rewrite {
		if err := os.WriteFile(file, formatSamples(samples), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func sampleOf(m Message) (s sample, err error) {
	value := m.Example
	if value == nil {
		value = example(reflect.TypeOf(m.Type))
	}
	s.name = m.Name
	if s.encoded, err = m.Encode(value); err != nil {
		return s, err
	}
	decoded, err := m.Decode(slices.Clone(s.encoded))
	if err == nil {
		s.fields = describe(decoded)
	}
	return s, err
}

// check covers both directions of a mixed cluster: this build reads what an earlier one wrote, and writes what it reads.
func (s *sample) check(m Message) error {
	decoded, err := m.Decode(slices.Clone(s.encoded))
	if err != nil {
		return fmt.Errorf("it is not decoded: %w", err)
	}
	again, err := m.Encode(decoded)
	if err != nil {
		return fmt.Errorf("it is not encoded again: %w", err)
	}
	if !covers(again, s.encoded) {
		return fmt.Errorf("an earlier build wrote\n\t%#q\nand this one makes of it\n\t%#q\n"+
			"A renamed field keeps its old name in a json tag", s.encoded, again)
	}
	fields := describe(decoded)
	lost, _ := compare(s.fields, fields)
	for _, was := range lost {
		path, _, _ := strings.Cut(was, " = ")
		if at := slices.IndexFunc(fields, func(f string) bool { return strings.HasPrefix(f, path+" = ") }); at >= 0 {
			return fmt.Errorf("it decoded to %s, and now to %s", was, fields[at])
		}
	}
	if len(lost) > 0 && !*Rewrite {
		return fmt.Errorf("it no longer decodes to\n\t%s\nIf only names in Go have changed, go test -rewrite renews them",
			strings.Join(lost, "\n\t"))
	}
	s.fields = fields
	return nil
}

// covers reports whether an encoding has all of an earlier one. JSON, also after a binary header, may have gained fields.
func covers(later, earlier []byte) bool {
	if bytes.Equal(later, earlier) {
		return true
	}
	for start := range min(len(earlier), len(later)) {
		var a, b any
		if json.Unmarshal(earlier[start:], &a) == nil {
			return json.Unmarshal(later[start:], &b) == nil && coversJSON(b, a)
		}
		if earlier[start] != later[start] {
			break
		}
	}
	return false
}

func coversJSON(later, earlier any) bool {
	switch earlier := earlier.(type) {
	case map[string]any:
		object, ok := later.(map[string]any)
		for key, value := range earlier {
			other, has := object[key]
			ok = ok && has && coversJSON(other, value)
		}
		return ok
	case []any:
		list, _ := later.([]any)
		return slices.EqualFunc(list, earlier, coversJSON)
	}
	return later == earlier
}

const samplesHeader = "# What nodes send each other: a message's name and bytes, then the fields that it decodes to.\n" +
	"# go test -rewrite adds samples. The bytes of a sample never change.\n"

func formatSamples(samples []sample) []byte {
	text := []byte(samplesHeader)
	for _, s := range samples {
		text = fmt.Appendf(text, "\n%s %#q\n", s.name, s.encoded)
		for _, f := range s.fields {
			text = fmt.Appendf(text, "\t%s\n", f)
		}
	}
	return text
}

func readSamples(file string) (samples []sample, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	_, lines := parse(string(text))
	for _, line := range lines {
		if f, ok := strings.CutPrefix(line, "\t"); ok && len(samples) > 0 {
			samples[len(samples)-1].fields = append(samples[len(samples)-1].fields, f)
			continue
		}
		name, quoted, _ := strings.Cut(line, " ")
		encoded, err := strconv.Unquote(quoted)
		if err != nil {
			return nil, fmt.Errorf("%s: read the sample of %s: %w", file, name, err)
		}
		samples = append(samples, sample{name: name, encoded: []byte(encoded)})
	}
	return samples, nil
}
