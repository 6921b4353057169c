package statements

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/origin"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/debezium"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	newTopicRemedy = "have Debezium snapshot the table into a new topic, and declare that"
	// unitEntry and the name of a column are the entry of seenTypes for its unit of time.
	unitEntry = "unit of "
	// oldestRecords is how many records of each partition show what a table was before its declaration.
	oldestRecords = 10
)

// weigh updates the Seen and SchemaDoubts of s, which are its own copies, and returns its Differs. before are its earlier SchemaDoubts.
func (s *source) weigh(e debezium.Evidence, before doubts, schemaless bool) (differs string) {
	listed := s.listsColumns()
	for _, c := range s.Columns {
		if c.Type.Kind == row.Varchar && c.Type.Rules == nil && s.SchemaDoubts[c.Name].Lacks == "" && listed &&
			e.Padded(c.Name, before[c.Name].Lacks == debezium.LacksPadding) {
			s.SchemaDoubts[c.Name] = debezium.Doubt{Lacks: debezium.LacksPadding, Equality: true}
		}
		units := e.Units(c.Name)
		if !schemaless || len(units) == 0 {
			continue
		}
		if was := s.Seen[unitEntry+c.Name]; was != "" && !slices.Contains(units, was) {
			units = slices.Insert(units, 0, was)
		}
		if s.Seen[unitEntry+c.Name] = units[0]; len(units) > 1 {
			differs = fmt.Sprintf("reads column %s in one unit, and its numbers look like times in %s; %s",
				syntax.QuoteName(c.Name), strings.Join(units, " and "), newTopicRemedy)
		} else if c.Type.Kind == row.Timestamp && units[0] == "days" {
			differs = "reads column " + syntax.QuoteName(c.Name) + " as milliseconds, and its numbers look like days; declare it as DATE"
		}
	}
	if len(e.Keys) > 1 {
		return fmt.Sprintf("has one key, and its topic has rows with the keys (%s); %s", strings.Join(e.Keys[:2], ") and ("), newTopicRemedy)
	}
	return differs
}

// evidence reads the oldest records of a topic beside its newest. There is none if a connector of Millstream has written them, because
// that supersedes the rows from before a change.
func (s *sampler) evidence(f *debezium.Format, topic string, newest []sql.Record) (debezium.Evidence, error) {
	t, err := s.port.Topic(engineCaller, broker.TopicRef{Name: topic})
	if err != nil {
		return debezium.Evidence{}, err
	}
	var oldest []sql.Record
	var size int64
	own, lease := false, querymemory.FromContext(s.ctx)
	defer func() { lease.Give(size) }()
	head := scan.Tail{Port: s.port, Who: engineCaller, Memory: lease, Offsets: oldestRecords, Oldest: true, Timeout: fitTime}
	err = head.Read(s.ctx, t, func(r record.Record) error {
		for _, h := range r.Headers {
			own = own || h.Key == origin.Header || h.Key == origin.HeaderSnapshot
		}
		if r.Value == nil || size > sampleBytes {
			return nil
		}
		n := int64(len(r.Key) + len(r.Value))
		if err := lease.Grow(n, "a sample of records"); err != nil {
			return err
		}
		oldest, size = append(oldest, sql.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}), size+n
		return nil
	})
	if err != nil || own {
		return debezium.Evidence{}, err
	}
	return f.Evidence(topic, append(oldest, newest...)), nil
}
