package statements

// A remedy first names what makes the result right, as a command that works as typed. Whatever only ends the warning says what it accepts.

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
)

// snapshotCommand returns the command that replaces the rows of some topics, or "" if no connector of this cluster captures them.
func (e *Engine) snapshotCommand(topics ...string) string {
	var all []string
	states := e.captureStates(e.ctx, topics...)
	for _, topic := range topics {
		all = append(all, capturestate.RefillCommands(topic, e.placementOf(topic).Compacted, true, states[topic])...)
	}
	if len(all) == 0 {
		return ""
	}
	return "`" + strings.Join(all, " && ") + "`"
}

// hideConnectors takes the names that a principal may not see out of the snapshot commands in a text.
func (a requester) hideConnectors(text string) string {
	all, _ := a.ports.Definitions(connectorKind)
	for _, d := range all {
		if command := capturestate.SnapshotCommand(d.Name, ""); strings.Contains(text, command) && !a.seesConnector(d.Name) {
			text = strings.ReplaceAll(text, command, capturestate.SnapshotCommand("CONNECTOR", ""))
		}
	}
	return text
}

// rebuildRemedy returns "" unless rebuildSuperseded would build a view again after a truncation.
func (e *Engine) rebuildRemedy(q *query) string {
	if !q.readsCapturedTables() || e.config.Headless != "" || e.ports.KnowDatabaseTypes() != nil || len(q.currentTables()) == 0 {
		return ""
	}
	if command := e.snapshotCommand(q.topics()...); command != "" {
		return "repair any row at fault, and run " + command + ", which builds the view again and ends this warning"
	}
	return ""
}

// skippedRowsRemedy is rebuildRemedy for rows that may not fit their table's declaration, which no snapshot corrects.
func (e *Engine) skippedRowsRemedy(q *query) string {
	rebuild := e.rebuildRemedy(q)
	if rebuild == "" {
		return ""
	}
	return rebuild + "; but if a transform such as a mask has put text into a column of another type, declare the table again with all " +
		"its columns: CREATE OR REPLACE TABLE name (..., that_column VARCHAR) WITH (KAFKA_TOPIC = 'its topic', FORMAT = 'DEBEZIUM'), after " +
		"changing or dropping the views that compute with that column"
}

func (e *Engine) deadLetterRemedy(q *query, h *hosted) string {
	topic := q.App + "-dead-letter"
	where, deletion := "the records are in topic "+topic+"; ", "`millstream topic delete "+topic+" --yes`"
	if rebuild := e.skippedRowsRemedy(q); rebuild != "" {
		return where + rebuild + "; " + deletion + " only accepts that their rows stay missing or outdated"
	}
	if h.plan != nil && h.plan.combines {
		where += "one from a repartition topic may stand for several rows, which return only if you create the view again; otherwise "
	}
	return where + "write them again, repaired; then " + deletion + " ends this warning within an hour, and accepts what is still missing"
}

func (e *Engine) failureRemedy(q *query) string {
	if rebuild := e.rebuildRemedy(q); rebuild != "" {
		return rebuild + "; RESUME " + q.ID + " only accepts the result as it is, including the failures since this first one"
	}
	return "once the rows are repaired, run FLUSH; then RESUME " + q.ID + " ends this warning, and accepts the result as it is, " +
		"including the failures since this first one"
}

// misreadingRemedy is for a doubtful time in a record, of which a live feed has more.
func (q *query) misreadingRemedy() string {
	return "RESUME " + q.ID + " ends this warning only until the next such record, so change the producer first, or else drop the query's " +
		"result, declare the column as VARCHAR, and create the query again so that it parses the text with a pattern"
}

// warnOfSinks names the sinks that list a topic, or have copied it, when a statement deletes it.
func (b *binder) warnOfSinks(topic string) {
	var names []string
	all, _ := b.ports.Definitions(connectorKind)
	for _, d := range all {
		var body struct {
			Way    string
			Config struct{ Topics string }
			Copied map[string]uint32
		}
		if json.Unmarshal(d.Body, &body) != nil || body.Way != "sink" {
			continue
		}
		listed := strings.Fields(strings.ReplaceAll(body.Config.Topics, ",", " "))
		switch reads := slices.Contains(listed, topic) || len(listed) == 0 && body.Copied[topic] != 0; {
		case reads && b.seesConnector(d.Name):
			names = append(names, "sink "+d.Name)
		case reads:
			names = append(names, "a sink of another user")
		}
	}
	if slices.Sort(names); len(names) > 0 {
		b.remark(warningPrefix+"topic %s is read by %s; a target keeps the rows that it has got, also if the topic is created again",
			topic, strings.Join(slices.Compact(names), ", "))
	}
}
