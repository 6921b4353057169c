package statements

import (
	"errors"
	"fmt"
	"maps"
	"reflect"

	"github.com/millstream-io/millstream/topology/sql"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
)

// declarations has the topics that were asked for in one catalog. It is immutable.
type declarations struct {
	of      *catalog
	byTopic map[string]declaredOutput
}

type declaredOutput struct {
	output *Output
	err    error
}

// DeclarationOf describes a topic by the stream or table that is declared over it. The result stays the same until the catalog changes.
// The error has the remedy. It does not block. It is not a method, because Engine's methods are public API.
func DeclarationOf(e *Engine, topic string) (*Output, error) {
	c, _ := e.catalog()
	next := &declarations{of: c, byTopic: map[string]declaredOutput{}}
	if known := e.declarations.Load(); known != nil && known.of == c {
		if d, ok := known.byTopic[topic]; ok {
			return d.output, d.err
		}
		maps.Copy(next.byTopic, known.byTopic)
	}
	var d declaredOutput
	var s sql.Source
	if s, d.err = c.declarationOver(topic); d.err == nil {
		d.output = &Output{Table: s.Table}
		d.output.Reader, d.output.Err = sql.NewRecordReader(s, e.formats)
	}
	next.byTopic[topic] = d
	e.declarations.Store(next)
	return d.output, d.err
}

// declarationOver names no source in its errors, since those may be another user's.
func (c *catalog) declarationOver(topic string) (found sql.Source, _ error) {
	count, alike := 0, true
	for _, s := range c.sources {
		if s.Topic != topic || s.plainView() {
			continue
		}
		next := s.Source
		if count++; count > 1 {
			next.Name, next.Table = found.Name, found.Table
			alike = alike && reflect.DeepEqual(next, found)
		}
		found = next
	}
	switch {
	case count == 0:
		return found, errors.New("no stream or table is declared over it: run CREATE STREAM or CREATE TABLE with this KAFKA_TOPIC")
	case !alike:
		return found, fmt.Errorf("%d streams and tables declare it differently: drop all but one", count)
	case found.ValueFormat == sqlsource.DebeziumFormat: // its reader cannot tell a deletion from a row
		return found, errors.New("it has change events, whose types come from their database: write it with a connector that lacks the setting")
	}
	return found, nil
}
