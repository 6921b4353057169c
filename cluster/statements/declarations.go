package statements

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/statements/internal/mutation"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/topology/sql"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
)

// declarations has the topics that were found declared in one catalog. It is immutable.
type declarations struct {
	of      *catalog
	outputs map[declarationKey]*Output
}

type declarationKey struct {
	owner definition.Owner
	topic string
}

// DeclarationOf describes a topic by the stream or table that is declared over it. Only the declarations of owner, of super users and of
// unauthenticated programs count. The result stays the same until the catalog changes. The error has the remedy. It does not block.
//
// Unstable: it is for the node.
func DeclarationOf(e *Engine, owner definition.Owner, topic string) (*Output, error) {
	c, _ := e.catalog()
	key, known := declarationKey{owner, topic}, e.declarations.Load()
	if known == nil || known.of != c {
		known = &declarations{}
	} else if output := known.outputs[key]; output != nil {
		return output, nil
	}
	s, err := c.declarationOver(requester{ports: &e.ports, owner: owner, absent: true}, topic)
	if err != nil {
		return nil, err
	}
	output := &Output{Table: s.Table, Covers: mutation.FieldCheck(s, e.formats), Rounds: mutation.RoundingCheck(s, e.formats)}
	output.Reader, output.Err = sql.NewRecordReader(s, e.formats)
	next := &declarations{of: c, outputs: map[declarationKey]*Output{key: output}}
	maps.Copy(next.outputs, known.outputs)
	e.declarations.Store(next)
	return output, nil
}

// declarationOver ignores the declarations of other users, who could otherwise change or stop what a reads.
func (c *catalog) declarationOver(a requester, topic string) (found sql.Source, _ error) {
	var counted []*source
	ignored, alike := false, true
	for _, s := range c.sources {
		if s.Topic != topic || s.plainView() {
			continue
		} else if !a.owns(s.owner) && !s.owner.Super && s.owner != (definition.Owner{}) {
			ignored = ignored || a.seesSource(s)
			continue
		}
		next := s.Source
		if counted = append(counted, s); len(counted) > 1 {
			next.Name, next.Table = found.Name, found.Table
			alike = alike && reflect.DeepEqual(next, found)
		}
		found = next
	}
	switch {
	case len(counted) == 0 && ignored:
		return found, errors.New("only other users have declared it: as the connector's owner or a super user, run CREATE STREAM or " +
			"CREATE TABLE with this KAFKA_TOPIC")
	case len(counted) == 0:
		return found, errors.New("no stream or table is declared over it: run CREATE STREAM or CREATE TABLE with this KAFKA_TOPIC")
	case !alike:
		return found, fmt.Errorf("%d streams and tables declare it differently%s: drop all but one", len(counted), a.namesOf(counted))
	case found.ValueFormat == sqlsource.DebeziumFormat: // its reader cannot tell a deletion from a row
		return found, errors.New("it has change events, whose types come from their database: write it with a connector that lacks the setting")
	}
	return found, nil
}

// namesOf lists in parentheses the sources that a may see, or returns "".
func (a requester) namesOf(sources []*source) string {
	var names []string
	for _, s := range sources {
		if a.seesSource(s) {
			names = append(names, s.called())
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return fmt.Sprintf(" (%.1000s)", strings.Join(names, ", "))
}
