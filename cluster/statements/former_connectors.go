package statements

// Release 0.3.0 kept no list of the topics that a connector left behind when it was deleted or got another prefix. Their records tell.

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/record"
	connectchange "github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

const (
	// writerOffsets is how many of each partition's last offsets are searched for a connector's record.
	writerOffsets = 100
	// A lastWriter is used for writerAge. Once all nodes record what their connectors leave, finding none holds for noWriterAge.
	writerAge   = 10 * time.Second
	noWriterAge = time.Hour
	// writerWait is short, since a status must not hang on a partition without a leader.
	writerWait = 500 * time.Millisecond
)

var errWriterFound = errors.New("a connector has written the topic")

// lastWriter is the connector that has captured one of a topic's newest records, if any.
type lastWriter struct {
	topic     record.TopicID
	connector string
	expires   time.Time
}

// formerConnector is for a topic that no connector reports.
func (e *Engine) formerConnector(ctx context.Context, topic string) []problem {
	p := problem{topic: topic, connector: e.deletedConnector(topic), what: "no longer captures the table",
		detail: "have it do so again, or " + acceptAdvice}
	if p.connector != "" {
		all, _ := e.ports.Definitions(connectorKind)
		if !slices.ContainsFunc(all, func(d definition.Definition) bool { return d.Name == p.connector }) {
			p.what, p.detail, p.stopped = "was deleted", "create it again, or "+acceptAdvice, true
		}
	} else if p.connector = e.lastConnector(ctx, topic); p.connector == "" || e.isForwarded(ctx, topic, p.connector) {
		return nil
	}
	return []problem{p}
}

// isForwarded reports whether a topic is the output of a program that keeps its input's headers: the connector has tables, and the topic
// is neither named after one nor declared as change events.
func (e *Engine) isForwarded(ctx context.Context, topic, connector string) (hasTables bool) {
	index := e.indexCaptures(ctx, topic)
	if index == nil || len(e.lineage(nil).captured[topic]) > 0 {
		return false
	}
	for _, t := range index.tables {
		if t.Connector == connector && t.Name != "" {
			if hasTables = true; strings.HasSuffix(topic, connectchange.Topic("."+t.Schema+"."+t.Name)) {
				return false
			}
		}
	}
	return hasTables
}

// lastConnector returns "" for a topic that was accepted. Readers of a topic that cannot be sampled meet that error themselves.
func (e *Engine) lastConnector(ctx context.Context, name string) string {
	if e.ports.Capture == nil || e.accepted(name) {
		return ""
	}
	topic, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: name})
	if err != nil {
		e.lastWriters.Delete(name)
		return ""
	}
	cached, _ := e.lastWriters.Load(name)
	last, _ := cached.(lastWriter)
	if last.topic != topic.ID {
		last = lastWriter{topic: topic.ID}
	} else if time.Now().Before(last.expires) {
		return last.connector
	}
	if s := e.lineage(nil).sources[name]; s == nil || !s.Derived {
		lease := querymemory.FromContext(ctx)
		tail := scan.Tail{Port: e.ports.Port, Who: engineCaller, Memory: lease, Offsets: writerOffsets, Timeout: writerWait}
		err = tail.Read(ctx, topic, func(r record.Record) error {
			if by, captured := origin.Captured(r.Headers); captured && !slices.ContainsFunc(r.Headers, marksDeadLetter) {
				last.connector = string(by.Source)
				return errWriterFound
			}
			return nil
		})
	}
	if last.expires = time.Now().Add(writerAge); err == nil {
		if last.connector = ""; e.observes() || e.ports.KnowDatabaseTypes() == nil {
			last.expires = time.Now().Add(noWriterAge)
		}
	}
	if ctx.Err() == nil {
		e.lastWriters.Store(name, last)
	}
	return last.connector
}

func marksDeadLetter(h record.Header) bool { return strings.HasPrefix(h.Key, "__connect.errors.") }

// RecordedDeletions returns the connectors that RecordDeletion has stored, by topic.
//
// Unstable: it is for the Connect worker.
func RecordedDeletions(e *Engine) map[string]string {
	all := map[string]string{}
	for topic, t := range e.uncapturedTopics().byTopic {
		if t.Connector != "" && e.stillExists(t) {
			all[topic] = t.Connector
		}
	}
	return all
}
