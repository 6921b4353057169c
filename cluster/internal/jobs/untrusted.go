package jobs

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
)

// The limits of what a job sends.
const (
	maxElements     = 32 << 10 // of all arrays together: a decoded "{}" takes hundreds of bytes
	bytesPerElement = 48       // a message with a lower limit on its bytes may also have fewer elements
	maxDepth        = 32
	maxTextBytes    = 2000
	maxNameBytes    = 300 // of an operator
	maxFloat        = 1e12
	maxCount        = 1 << 53 // sums over all instances must not overflow

	maxTasks     = 20_000
	maxTopics    = 512 // inputs, outputs and global tables each
	maxOperators = 1024
)

func invalid(format string, args ...any) error {
	return fault.New(fault.InvalidRequest, format, args...)
}

// decode reads JSON from a job. Afterwards every string is short and free of control characters, and every float is small.
func decode(text []byte, maxBytes int, into any) error {
	if len(text) > maxBytes || !fewElements(text, min(maxElements, maxBytes/bytesPerElement)) {
		return fault.New(fault.RecordTooLarge, "a job's message of %d bytes is too large", len(text))
	}
	if err := json.Unmarshal(text, into); err != nil {
		return invalid("a job's message cannot be read: %.200s", err.Error())
	}
	sanitize(reflect.ValueOf(into))
	return nil
}

// fewElements reports whether valid JSON has at most limit array elements, and is within maxDepth. It allocates nothing.
func fewElements(text []byte, limit int) bool {
	var inArray [maxDepth + 1]bool
	depth, elements, quoted := 0, 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '[' || c == '{':
			if depth++; depth > maxDepth {
				return false
			}
			if inArray[depth] = c == '['; c == '[' {
				elements++
			}
		case c == ']' || c == '}':
			depth = max(depth-1, 0)
		case c == ',' && inArray[depth]:
			elements++
		}
	}
	return elements <= limit
}

// sanitize works by reflection, so that it also covers the fields that reports gain later.
func sanitize(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		sanitize(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Field(i); f.CanSet() {
				sanitize(f)
			}
		}
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			sanitize(v.Index(i))
		}
	case reflect.Map:
		v.SetZero() // no report of a job has one
	case reflect.String:
		v.SetString(strings.Map(printable, shorten(v.String(), maxTextBytes)))
	case reflect.Float64:
		v.SetFloat(min(max(v.Float(), 0), maxFloat))
	default:
	}
}

func printable(r rune) rune {
	if unicode.IsControl(r) {
		return ' '
	}
	return r
}

func shorten(s string, maxBytes int) string {
	if len(s) <= maxBytes {
		return s
	}
	return strings.ToValidUTF8(s[:maxBytes-len("…")], "") + "…"
}

// decodeStatus reads a status. It keeps only the topics that the sender may use, so that no job appears in the flow or in the traces
// of other users' topics.
func decodeStatus(text []byte, may func(access.Operation, string) bool) (s jobreport.Status, err error) {
	if err := decode(text, jobreport.MaxStatusBytes, &s); err != nil {
		return s, err
	}
	in, tasks := s.Report, 0
	for _, sub := range s.Subs {
		if tasks += sub.Tasks; sub.Tasks < 0 || sub.Tasks > maxTasks || tasks > maxTasks {
			return s, invalid("a job is listed with up to %d tasks", maxTasks)
		}
	}
	if max(len(in.Inputs), len(in.Outputs), len(s.Globals)) > maxTopics || len(in.Operators) > maxOperators {
		return s, invalid("a job is listed with up to %d operators, and %d inputs or outputs", maxOperators, maxTopics)
	}
	denied := func(op access.Operation, topic string) bool {
		return plan.CheckTopicName(topic) != nil || !may(op, topic)
	}
	s.Globals = slices.DeleteFunc(s.Globals, func(topic string) bool { return denied(access.Read, topic) })
	if plan.CheckTopicName(s.DeadLetter) != nil {
		s.DeadLetter = ""
	}
	s.Report = app.Report{
		Paused: in.Paused, PauseReason: in.PauseReason, Tasks: in.Tasks, Degraded: in.Degraded, Usage: in.Usage, Operators: in.Operators,
		Inputs: slices.DeleteFunc(in.Inputs, func(t app.Traffic) bool { return denied(access.Read, t.Topic) }),
		Outputs: slices.DeleteFunc(in.Outputs, func(t app.Traffic) bool {
			return t.Topic != app.OtherTopics && denied(access.Write, t.Topic)
		}),
	}
	r := &s.Report
	clamp := func(_ counter, n *int64) { *n = min(max(*n, 0), maxCount) }
	eachCounter(r, clamp)
	for _, n := range []*int64{&r.Usage.MemoryBytes, &r.Usage.DiskBytes, &r.Degraded.Records, &r.Degraded.Warnings} {
		clamp(counter{}, n)
	}
	return s, nil
}

// passedCodes are the error codes that callers get from a job. Others would make them authenticate again or look for a leader.
var passedCodes = []fault.Code{
	fault.InvalidRequest, fault.UnknownStore, fault.TaskNotRunning, fault.OffsetOutOfRange, fault.UnknownTopicOrPartition,
	fault.RequestTimedOut, fault.RecordTooLarge, fault.UnsupportedVersion, fault.PolicyViolation, fault.UnstableOffsetCommit,
}

// errorOf converts the error in a job's reply.
func errorOf(w *fault.Words) error {
	err := jobreport.Err(w)
	switch code := fault.CodeOf(err); {
	case err == nil || slices.Contains(passedCodes, code):
		return err
	case code == fault.UnknownApp || code == fault.Closing:
		return notRunning("an instance of the job is stopping")
	case code.Retryable():
		return notRunning("the job cannot respond now: %v", err)
	}
	return fault.New(fault.Unknown, "the job responds: %v", err)
}

func notRunning(format string, args ...any) error {
	return fault.New(fault.TaskNotRunning, format, args...).WithHint("try again in a moment")
}

// checkDrawing returns a job's drawing in a form that is safe to print and, for JSON, to process.
func checkDrawing(name, form string, text []byte) ([]byte, error) {
	if form != "json" {
		return bytes.Map(func(r rune) rune {
			if r == '\n' || r == '\t' {
				return r
			}
			return printable(r)
		}, text), nil
	}
	var g plan.GraphJSON
	if err := decode(text, maxDrawingBytes, &g); err != nil {
		return nil, err
	}
	g.App = name
	for _, sub := range g.Subs {
		for i := range sub.Nodes { // a graph repeats the name for each edge
			sub.Nodes[i].Name = shorten(sub.Nodes[i].Name, maxNameBytes)
		}
	}
	text, err := json.MarshalIndent(g, "", "  ")
	return append(text, '\n'), err
}
