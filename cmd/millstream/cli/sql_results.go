package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/client/ksql"
)

// showEntity prints the response to a statement that is not a query.
func (q *sqlSession) showEntity(e ksql.Entity) error {
	q.warn(e.Warnings)
	var b strings.Builder
	switch {
	case q.json:
		encoder := json.NewEncoder(&b)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(e); err != nil {
			return fmt.Errorf("write json: %w", err)
		}
		_, err := fmt.Fprint(q.Stdout, printableJSON(b.String()))
		return err
	case e.Status != nil:
		b.WriteString(e.Status.Message)
	case e.Source != nil:
		describeSource(&b, *e.Source)
	case e.ConnectorStatus != nil:
		connectorFacts(&b, e)
	case e.Query != nil:
		describeQuery(&b, *e.Query)
	case e.Type == "describe_function":
		for _, f := range e.Functions {
			fmt.Fprintf(&b, "%s: %s\n  %s\n", f.Name, f.Description, strings.Join(f.Signatures, "\n  "))
		}
	default:
		return q.show("table", listingOfEntity(e))
	}
	_, err := fmt.Fprintln(q.Stdout, printableLines(strings.TrimRight(b.String(), "\n")))
	return err
}

func listingOfEntity(e ksql.Entity) (l listing) {
	add := func(cells ...string) { l.rows = append(l.rows, cells) }
	switch e.Type {
	case "streams", "tables":
		l.columns = []string{"name", "topic", "key format", "value format", "windowed"}
		for _, s := range slices.Concat(e.Streams, e.Tables) {
			add(s.Name, s.Topic, s.KeyFormat, s.ValueFormat, strconv.FormatBool(s.Windowed))
		}
	case "kafka_topics":
		l.columns = []string{"topic", "partitions", "replicas"}
		for _, t := range e.Topics {
			add(t.Name, strconv.Itoa(len(t.Replicas)), strconv.Itoa(slices.Max(append(t.Replicas, 0))))
		}
	case "queries":
		l.columns = []string{"id", "type", "state", "reads", "writes", "why", "degraded"}
		for _, q := range e.Queries {
			add(q.ID, q.Type, q.State, strings.Join(q.Sources, ", "), strings.Join(q.Sinks, ", "), oneLine(q.Why), q.Degraded.Public().String())
		}
	case "connector_list":
		l.columns = []string{"name", "type", "class", "state"}
		for _, c := range e.Connectors {
			add(c.Name, c.Type, c.Class, c.State)
		}
	case "function_names":
		l.columns = []string{"name", "type", "description"}
		for _, f := range e.Functions {
			add(f.Name, f.Type, f.Description)
		}
	default:
		l.columns = []string{"property", "value"}
		for _, p := range e.Properties {
			add(p.Name, p.Value)
		}
	}
	return l
}

// facts writes pairs of name and value, omitting those that are empty.
func facts(b *strings.Builder, pairs ...string) {
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" && pair[1] != "0" {
			fmt.Fprintf(b, "%-14s%s\n", pair[0], printable(pair[1]))
		}
	}
}

func describeFields(b *strings.Builder, all []ksql.Field) {
	width := 0
	for _, f := range all {
		width = max(width, min(len(f.Name), widestPadding))
	}
	for _, f := range all {
		fmt.Fprintf(b, "  %-*s  %s\n", width, printable(f.Name), strings.TrimSpace(printable(f.Schema.SQL)+" "+f.Type))
	}
}

func describeSource(b *strings.Builder, s ksql.Source) {
	ids := func(all []ksql.Query) (text string) {
		for _, q := range all {
			text += ", " + q.ID
		}
		return strings.TrimPrefix(text, ", ")
	}
	if s.Materialized {
		s.Type = "MATERIALIZED VIEW"
	} else if s.View {
		s.Type = "VIEW"
	}
	fmt.Fprintf(b, "%s %s\n", s.Type, printable(s.Name))
	describeFields(b, s.Fields)
	facts(b, "topic", s.Topic, "partitions", strconv.Itoa(s.Partitions), "key format", s.KeyFormat, "value format", s.ValueFormat,
		"timestamp", s.Timestamp, "read by", ids(s.Readers), "written by", ids(s.Writers), "offsets", fmt.Sprint(s.Records),
		"a second", strings.TrimSuffix(fmt.Sprintf("%.1f", s.RecordsPerSecond), ".0"))
	fmt.Fprintf(b, "\n%s\n", s.Statement)
	for _, q := range slices.Concat(s.Writers, s.Readers) {
		if q.State != "" {
			b.WriteString("\n")
			queryFacts(b, q)
		}
	}
}

func connectorFacts(b *strings.Builder, e ksql.Entity) {
	s := e.ConnectorStatus
	facts(b, "connector", s.Name, "type", s.Type, "class", e.ConnectorClass, "state", string(s.Connector.State),
		"why", oneLine(cmp.Or(s.Connector.Trace, s.Connector.Reason)), "topics", strings.Join(e.ConnectorTopics, ", "))
	for _, t := range s.Tasks {
		facts(b, fmt.Sprint("task ", t.ID), string(t.State), "why", oneLine(cmp.Or(t.Trace, t.Reason, t.LastError)))
	}
}

func queryFacts(b *strings.Builder, q ksql.Query) {
	facts(b, "query", q.ID, "state", q.State, "why", oneLine(q.Why), "owner", q.Owner, "application", q.App,
		"reads", strings.Join(q.Sources, ", "), "writes", strings.Join(q.Sinks, ", "), "dead letters", q.DeadLetters,
		"lag", fmt.Sprint(q.LagRecords), "late", fmt.Sprint(q.Late), "skipped", fmt.Sprint(q.Skipped), "degraded", oneLine(q.Degraded.String()))
	if q.Unmatched+q.Misplaced > 0 {
		facts(b, "unmatched", fmt.Sprint(q.Unmatched), "misplaced keys", fmt.Sprint(q.Misplaced))
	}
	for _, f := range q.Failures {
		facts(b, "NULL", fmt.Sprintf("%s at %d:%d: %s", count(f.Count, "time"), f.Line, f.Column, f.Why))
	}
}

func describeQuery(b *strings.Builder, q ksql.Query) {
	queryFacts(b, q)
	for _, w := range q.Watermarks {
		text := fmt.Sprintf("task %s: %s", w.Task, watermarkOf(w.TimeMs))
		if w.HeldBy != "" {
			text += ", held by " + w.HeldBy
		}
		facts(b, "watermark", text)
	}
	for _, store := range q.Stores {
		facts(b, "store", store)
	}
	describeFields(b, q.Fields)
	for _, part := range slices.Compact([]string{q.Statement, q.Relational, q.Plan, q.Diagram}) {
		if part != "" {
			fmt.Fprintf(b, "\n%s\n", strings.TrimRight(part, "\n"))
		}
	}
}
