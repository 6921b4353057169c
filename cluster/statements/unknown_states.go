package statements

// A program may embed nodes without Connect or without SQL. Such a node has the definitions of the others' connectors and queries, but not
// their states, and says so to the readers that may depend on them.

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/access"
)

// NewObserver returns an engine that serves only TopicWarnings and RecordDeletion, and is neither started nor stopped. It needs the ports
// Port, Guarded, Definitions, Define, OwnerOf, Allows and Capture.
//
// Unstable: it is for the Connect worker of a node without SQL.
func NewObserver(p Ports) *Engine { return &Engine{ports: p} }

func (e *Engine) observes() bool { return e.reconciler == nil }

func unknownQueries(l *lineage, topics []string) []problem {
	for _, topic := range topics {
		if l.terminated(topic) {
			return []problem{terminatedView(topic)}
		} else if len(l.writers[topic]) > 0 {
			return []problem{{topic: topic, what: "has an unknown state, because this node runs without SQL; ask a node with SQL"}}
		}
	}
	return nil
}

// unknownConnectors has the source connectors that may write some topics, on a node without Connect. Those that a flush would have to
// wait for count as stopped.
func (e *Engine) unknownConnectors(l *lineage, topics []string) (all []problem) {
	if e.ports.Capture != nil {
		return nil
	}
	connectors, _ := e.ports.Definitions(connectorKind)
	for _, d := range connectors {
		var c struct {
			Plugin, Way string
			Config      map[string]string
		}
		_ = json.Unmarshal(d.Body, &c) // no node runs one that is unreadable
		if i := slices.IndexFunc(topics, func(topic string) bool {
			return c.Way != "sink" && len(l.writers[topic]) == 0 && capturestate.MayWrite(c.Plugin, c.Config, topic) &&
				e.ports.Allows(d.Owner, access.Write, topicNamed(topic)) == nil
		}); i >= 0 {
			all = append(all, problem{
				topic: topics[i], connector: d.Name, stopped: capturestate.Flushes(c.Plugin) || strings.HasSuffix(c.Plugin, "-cdc"),
				what: "has an unknown state, because this node runs without Connect; ask a node with Connect",
			})
		}
	}
	return all
}
